"""The runs of bench/backup, and its S3 server."""
