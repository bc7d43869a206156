"""Protocol buffer messages of DRA drivers, device plugins and the pod-resources API.

The `_pb2` modules are generated; after changing a `.proto`, from the root of the repository:

    cd src && python -m grpc_tools.protoc -I. --python_out=. --pyi_out=. kajitori/kubelet/devices/api/*.proto
"""
