"""Everything that differs between Linux, macOS, Windows and a browser. No other module asks which system it runs on.

Each module is one topic with the same functions on every system, and a command imports only the topics that it uses.
A system that is neither Linux nor Windows gets the POSIX implementation, which is written for macOS.

- `support`: what this system can run, and what to use for the rest.
- `locks`, `files`, `sockets`, `users`, `resources`, `console`: small differences of the standard library.
- `event_loop`, `signals`: the event loop, and requests from other processes.
- `hosted_loop`: the event loop of a browser, which also stands in for its missing threads and sockets.
- `processes`, `children`, `foreground`, `workers`: other processes, supervised ones, a user's command, a function in a
  process of its own.
- `inspection`: the state and the stacks of a process that does not respond.
- `own_usage`: the memory and the open files of this process.
- `process_trees`: ends a command with its descendants.
- `libc`, `kernel32`: the calls that Python lacks.
"""
