"""The click commands: they parse options, call the `Application`, and print its results. `main.py` lists them."""
