"""The runs of bench/space and bench/start."""
