"""Runs tests with a Windows CPython under Wine."""
