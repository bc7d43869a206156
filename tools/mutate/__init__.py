"""Measures what the tests catch: branch coverage, and a seeded sample of mutants.

`sandbox` confines the tests, `measure` records the lines that each test runs, `mutants` draws the sample, and `trial`
runs the tests of one mutant. `inside` is the program in the sandbox.
"""
