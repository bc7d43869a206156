"""Fault exploration: repeats a test once per fault point, and compares each run with the runs without faults.

`search` decides which runs to make, and `report` prints the result. `verdict/` judges recorded runs, and `runs/`
records those of an operator. Only `runs/` does I/O, so the rest also tests the built-in controllers in virtual time.

The method is that of Sieve (Sun et al., OSDI 2022).
"""
