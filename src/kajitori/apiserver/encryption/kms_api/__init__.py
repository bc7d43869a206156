"""The messages of the KMS v2 plugin API, and the stored form of an encrypted value. `api.proto` is the
source; `api_pb2` is made by grpcio-tools:

python -m grpc_tools.protoc -I src --python_out src --pyi_out src src/kajitori/apiserver/encryption/kms_api/api.proto
"""
