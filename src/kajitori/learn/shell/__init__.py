"""The commands of the playground's terminal. They need no process, thread, socket or local file, so they also run in
a browser.

`session` runs command lines, which `syntax` parses. A program is a function of a `Call`, listed in `programs`:
`utilities` has the small ones, `kubectl` imitates the real one, and `own_commands` has `kajitori why` and `history`.
`flags` parses their options.
"""
