"""The parts of bench/pairing and bench/write-behind."""
