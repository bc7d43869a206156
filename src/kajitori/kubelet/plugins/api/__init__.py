"""Protocol buffer messages of plugin registration and of the CSI node service.

The `_pb2` modules are generated; after changing a `.proto`, from the root of the repository:

    cd src && python -m grpc_tools.protoc -I. --python_out=. --pyi_out=. kajitori/kubelet/plugins/api/*.proto

They are imported only when a plugin appears.
"""
