"""The configuration files that a new cluster starts with, for its administrator to read and change."""

import base64
import os

KUBELET = """\
# How every node of this cluster confines pods. Edit it as you like; it counts from the next start.
# https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# Containers that name no seccomp profile get the runtime's, without the system calls that only a host needs.
seccompDefault: true
# Processes and threads of one pod: one that starts ever more of them takes none from the others.
podPidsLimit: 4096
"""

ANONYMOUS = """\
# Requests without credentials: is the server well, which version is it, and whose certificate does it have? Add issuers
# of tokens under `jwt`. https://kubernetes.io/docs/reference/access-authn-authz/authentication/
apiVersion: apiserver.config.k8s.io/v1
kind: AuthenticationConfiguration
anonymous:
  enabled: true
  conditions:
  - path: /livez
  - path: /readyz
  - path: /healthz
  - path: /version
  - path: /version/
  - path: /api/v1/namespaces/kube-public/configmaps/cluster-info
  - path: /.well-known/openid-configuration
  - path: /openid/v1/jwks
"""


def encryption() -> str:
    key = base64.b64encode(os.urandom(32)).decode()
    return f"""\
# Secrets are encrypted in the store with this key: keep a copy of it beside every backup. The first provider writes;
# every start stores anew what another one has written. To change the key, put a new one first and start the cluster;
# then the old one may go. With `identity: {{}}` first, Secrets are stored as they are.
# https://kubernetes.io/docs/tasks/administer-cluster/encrypt-data/
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers:
  - aescbc:
      keys:
      - name: first
        secret: {key}
  - identity: {{}}
"""
