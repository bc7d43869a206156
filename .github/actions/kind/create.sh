#!/bin/bash
# Creates the cluster from the action's inputs.
set -euo pipefail

[ -z "$INPUT_VERSION" ] || echo "::warning::version is ignored: the action's ref selects the version of Kajitori"
[ -z "$INPUT_KUBECTL_VERSION" ] || echo "::warning::kubectl_version is ignored: Kajitori includes kubectl"
[ "$INPUT_IGNORE_FAILED_CLEAN" != true ] || echo "::warning::ignore_failed_clean is ignored: there is no clean-up step"
kind version
[ "$INPUT_INSTALL_ONLY" != true ] || exit 0

options=()
if [ "$INPUT_CLOUD_PROVIDER" = true ]; then
    echo "::warning::cloud_provider: the runner reaches LoadBalancer Services only at the ports in 'kajitori list'"
    options+=(--forward-ports)
fi
if [ "$INPUT_REGISTRY" = true ]; then
    registry=$INPUT_REGISTRY_NAME:$INPUT_REGISTRY_PORT
    docker run --detach --name "$INPUT_REGISTRY_NAME" --network host \
        --env "REGISTRY_HTTP_ADDR=127.0.0.1:$INPUT_REGISTRY_PORT" \
        --env "REGISTRY_STORAGE_DELETE_ENABLED=$INPUT_REGISTRY_ENABLE_DELETE" -- "$INPUT_REGISTRY_IMAGE"
    sudo tee -a /etc/hosts <<< "127.0.0.1 $INPUT_REGISTRY_NAME"
    options+=("--local-registry=$registry")
    echo "LOCAL_REGISTRY=$registry" >> "$GITHUB_OUTPUT"
fi
kind create cluster --name="${INPUT_CLUSTER_NAME:-chart-testing}" --config="$INPUT_CONFIG" --image="$INPUT_NODE_IMAGE" \
    --kubeconfig="$INPUT_KUBECONFIG" --wait="${INPUT_WAIT:-0}" --verbosity="${INPUT_VERBOSITY:-0}" "${options[@]}"
