"""The parts of bench/triggers."""
