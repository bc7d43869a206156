"""Parsers and printers of single values, such as quantities, durations and URLs. They behave as those of Go."""
