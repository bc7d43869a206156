"""The commands of the playground's terminal. They need no process, thread, socket or local file, so they also run in
a browser.

`session` runs command lines. just-bash interprets them in an `engine`, and asks `jobs` and `scripts` for all that an
operating system does: `processes`, `streams` and the `filesystem`. The playground's containers use the same modules.

A program is a function of a `Call`, listed in `programs`: `tools` has those of just-bash, `kubectl` imitates the real
one, and `own_commands` has `kajitori why` and `history`. `flags` parses their options.
"""
