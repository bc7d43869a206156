"""The default audit policy, and its upgrade in clusters that have an earlier default."""

import logging

from kajitori.cluster.datadir.checksums import is_unedited, with_checksum
from kajitori.cluster.datadir.layout import Layout
from kajitori.configuration.controllers import DECLARATIONS
from kajitori.kit.files import replace_file

log = logging.getLogger("kajitori.app")

FILE = "audit-policy.yaml"

_ACCOUNTS = sorted({declared.account for declared in DECLARATIONS.values() if declared.account})
_CONTROLLERS = "\n".join(f"  - system:serviceaccount:kube-system:{name}" for name in _ACCOUNTS)

_POLICY = f"""\
# Logs every change, every access to a Secret and every connection to a container, unless a built-in component makes it.
# The first matching rule applies. Edits take effect at the next start. An upgrade replaces this file only if it is
# unedited. https://kubernetes.io/docs/tasks/debug/debug-cluster/audit/
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
# Built-in components. Other service accounts in kube-system are logged like any user.
- level: None
  userGroups: [system:nodes]
- level: None
  users:
  - system:kube-controller-manager
  - system:kube-scheduler
  - system:kube-proxy
  - system:kajitori:dns
  - system:kajitori:ingress
  - system:kajitori:simulator
{_CONTROLLERS}
# Secrets, tokens, and connections to containers and nodes, with any verb.
- level: Metadata
  resources:
  - group: ""
    resources:
    - secrets
    - serviceaccounts/token
    - pods/attach
    - pods/exec
    - pods/portforward
    - pods/proxy
    - services/proxy
    - nodes/proxy
# Other reads, and reviews, which store nothing.
- level: None
  verbs: [get, head, list, watch]
- level: None
  resources:
  - group: authentication.k8s.io
    resources: [selfsubjectreviews, tokenreviews]
  - group: authorization.k8s.io
    resources: [localsubjectaccessreviews, selfsubjectaccessreviews, selfsubjectrulesreviews, subjectaccessreviews]
# Every other request.
- level: Metadata
"""

AUDIT_POLICY = with_checksum(_POLICY.encode()).decode()


def upgrade_audit_policy(layout: Layout) -> None:
    """Replace the cluster's policy file if it is an unedited earlier default. A full disk does not prevent a start."""
    path = layout.settings / FILE
    try:
        content = path.read_bytes()
    except OSError:
        return  # reading the configuration reports it, if the file is in use
    if content == AUDIT_POLICY.encode() or not is_unedited(content):
        return
    try:
        replace_file(path.resolve(), AUDIT_POLICY.encode(), path.stat().st_mode & 0o777, durable=True)
    except OSError as error:
        log.warning(
            "%s omits some changes, and cannot be upgraded (%s): make it writable and restart", path, error.strerror
        )
    else:
        log.info("%s was an earlier default audit policy, and is now the current one", path)
