"""Programs for the developers of Kajitori. `./run` starts them; none is installed with the package."""
