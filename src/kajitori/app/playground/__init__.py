"""A cluster in a browser tab.

In the tab's Web Worker, Pyodide runs `worker`, which serves the page from `cluster` and hands the writes of `store` to
the browser. `substitutes/` stand in for compiled libraries there.

On the teacher's machine, `export` writes the site from the `downloads` and the files that `contents` selects, which
`bytecode` compiles. `serving` serves it on loopback.
"""
