"""The semantics of the Kubernetes API, without I/O: resources, schemas, defaulting, validation, patches and selectors.

Each API group is one module (`core`, `apps`, `batch` ...) with one `resource.Resource` per kind; `registry` lists them
all. Subpackages hold the logic that kinds share: `schema`, `defaults`, `validation`, `warnings`, `columns`, `patch`,
`selectors`, `openapi`, `protobuf`, and CEL in `cel` and `expressions`.
"""
