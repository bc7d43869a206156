"""The composition root: it reads settings, and connects the packages below it into commands and processes.

`main` connects the command line to `commands/`. `components/` has the processes of a cluster, `settings/` reads their
options, and `wiring/` connects them. `test_cluster/` assembles a cluster for one test, and `playground/` one
for a browser tab.
"""
