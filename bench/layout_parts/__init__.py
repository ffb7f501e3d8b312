"""The parts of bench/layouts."""
