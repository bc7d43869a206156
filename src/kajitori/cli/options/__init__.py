"""The options of the commands. Each is declared once, as a row of a table."""
