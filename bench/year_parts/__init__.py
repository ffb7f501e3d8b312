"""The parts of bench/year. They run in its private namespaces, with its folder as the working directory."""
