"""The command line: commands, options and output. `app` implements the commands.

`main` is the root command, `commands` has the click commands, and `options` declares their options. Commands call the
protocol in `interface`, which returns the values of `reports`; `output` prints them. `console` shows progress and
warnings, and `help` and `reference` produce the help texts and the manual's option tables.
"""
