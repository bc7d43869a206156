"""Checks of correctness that take too long for the test suite, or need another program to compare with."""
