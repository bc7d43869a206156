name: Kajitori cluster
description: Create a rootless Kubernetes cluster with Kajitori, from the inputs of helm/kind-action.

inputs:
  config:
    description: kind's configuration file.
  kubeconfig:
    description: Kubeconfig to edit instead of the default one.
  node_image:
    description: Node image, whose tag selects the Kubernetes version.
  cluster_name:
    description: Name of the cluster.
    default: "chart-testing"
  wait:
    description: Passed to kind. The nodes are always waited for.
    default: "60s"
  verbosity:
    description: From 1 on, the options for Kajitori are printed.
    default: "0"
  install_only:
    description: Install kind and kubectl without creating a cluster.
    default: "false"
  registry:
    description: Run a plain-HTTP registry with Docker, and announce it in the cluster.
    default: "false"
  registry_image:
    description: Image of that registry.
    default: "registry:2"
  registry_name:
    description: Its container name and host name.
    default: "kind-registry"
  registry_port:
    description: Its port on the loopback.
    default: "5000"
  registry_enable_delete:
    description: Whether it allows deletions.
    default: "false"
  version:
    description: Ignored. The action's ref selects the version of Kajitori.
  kubectl_version:
    description: Ignored. Kajitori includes kubectl.
  cloud_provider:
    description: Forward the ports of LoadBalancer Services to the loopback. They always get an address.
    default: "false"
  ignore_failed_clean:
    description: Ignored. A composite action has no clean-up step.
    default: "false"

outputs:
  LOCAL_REGISTRY:
    description: The registry's host and port.
    value: ${{ steps.cluster.outputs.LOCAL_REGISTRY }}

runs:
  using: composite
  steps:
    - name: Prepare the host
      shell: bash
      run: sudo sh "$GITHUB_ACTION_PATH/prepare-host.sh" "$(id -u)"
    - id: python
      uses: actions/setup-python@v6
      with:
        python-version: "3.14"
        update-environment: false # the job keeps its own Python
    - name: Install Kajitori
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/install.sh"
      env:
        PYTHON: ${{ steps.python.outputs.python-path }}
    - name: Create the cluster
      id: cluster
      shell: bash
      run: bash "$GITHUB_ACTION_PATH/create.sh"
      env:
        INPUT_CONFIG: ${{ inputs.config }}
        INPUT_KUBECONFIG: ${{ inputs.kubeconfig }}
        INPUT_NODE_IMAGE: ${{ inputs.node_image }}
        INPUT_CLUSTER_NAME: ${{ inputs.cluster_name }}
        INPUT_WAIT: ${{ inputs.wait }}
        INPUT_VERBOSITY: ${{ inputs.verbosity }}
        INPUT_INSTALL_ONLY: ${{ inputs.install_only }}
        INPUT_REGISTRY: ${{ inputs.registry }}
        INPUT_REGISTRY_IMAGE: ${{ inputs.registry_image }}
        INPUT_REGISTRY_NAME: ${{ inputs.registry_name }}
        INPUT_REGISTRY_PORT: ${{ inputs.registry_port }}
        INPUT_REGISTRY_ENABLE_DELETE: ${{ inputs.registry_enable_delete }}
        INPUT_VERSION: ${{ inputs.version }}
        INPUT_KUBECTL_VERSION: ${{ inputs.kubectl_version }}
        INPUT_CLOUD_PROVIDER: ${{ inputs.cloud_provider }}
        INPUT_IGNORE_FAILED_CLEAN: ${{ inputs.ignore_failed_clean }}
