"""The parts of bench/instructions."""
