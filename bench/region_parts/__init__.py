"""The runs of bench/regions and bench/mirror, which have two clusters."""
