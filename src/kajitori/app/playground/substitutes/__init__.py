"""Stand-ins for libraries that have no build for a browser. `contents` ships each under its library's name.

They import nothing from Kajitori, and offer only what Kajitori uses.
"""
