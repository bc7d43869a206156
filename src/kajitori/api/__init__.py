"""The semantics of the Kubernetes API, without I/O: resources, schemas, defaulting, validation, patches and selectors.

`kinds` has one module for each API group, with one `resource.Resource` for each kind; `registry` lists them all. The
other subpackages hold the logic that kinds share: `schema`, `defaults`, `validation`, `warnings`, `columns`, `patch`,
`selectors`, `openapi`, `protobuf`, `objects`, `values`, and CEL in `cel` and `expressions`.
"""
