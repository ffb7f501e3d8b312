"""These modules turn the benchmarks' results into tables, graphs and the page of figures."""
