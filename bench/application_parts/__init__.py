"""The runs, checks and tables of bench/application. The application itself is in app/."""
