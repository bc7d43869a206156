"""Reads a Dockerfile and its build context by Docker's rules, which are those of BuildKit's `dockerfile` frontend.

`syntax` splits the file into instructions, `words` expands variables, and `plan` evaluates the instructions to the
`steps` of each stage. `features` lists what can be built with buildah. `ignore` and `context` select the files.
"""
