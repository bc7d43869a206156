"""The composition root: it reads settings, and connects the packages below it into commands and processes.

`commands/` implements the commands of `cli`. `components/` has the processes of a cluster, `flags/` declares their
flags, `settings/` reads them, and `wiring/` connects the processes. `test_cluster/` assembles a cluster for one test,
and `playground/` the site for a browser.
"""
