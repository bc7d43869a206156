"""The command line. A command parses its options, imports its implementation and prints the result.

`main` is the console script, `commands` has the click commands, and `options` those that they share. `output` prints
tables and JSON, and `help` and `reference` produce the help texts and the manual's option tables.
"""
