"""The kinds of rbac.authorization.k8s.io."""

from kajitori.api.columns import cluster as cluster_columns
from kajitori.api.columns.cells import WITHOUT_OWN_COLUMNS
from kajitori.api.defaults import cluster
from kajitori.api.metadata import path_segment_errors
from kajitori.api.resource import Resource
from kajitori.api.validation import authorization as authorization_validation
from kajitori.api.validation import immutability
from kajitori.api.write_rules import Writes

CLUSTER_ROLE_BINDING = Resource(
    group="rbac.authorization.k8s.io",
    version="v1",
    kind="ClusterRoleBinding",
    plural="clusterrolebindings",
    namespaced=False,
    definition="io.k8s.api.rbac.v1.ClusterRoleBinding",
    columns=cluster_columns.ROLE_BINDING,
    default=cluster.default_role_binding,
    validate=authorization_validation.validate_cluster_role_binding,
    validate_update=immutability.validate_binding_update,
    writes=Writes(name_errors=path_segment_errors, create_on_update=True, checks_as_new=1),
)

CLUSTER_ROLE = Resource(
    group="rbac.authorization.k8s.io",
    version="v1",
    kind="ClusterRole",
    plural="clusterroles",
    namespaced=False,
    definition="io.k8s.api.rbac.v1.ClusterRole",
    columns=WITHOUT_OWN_COLUMNS,
    default=cluster.default_role,
    validate=authorization_validation.validate_cluster_role,
    writes=Writes(name_errors=path_segment_errors, create_on_update=True, checks_as_new=1),
)

ROLE_BINDING = Resource(
    group="rbac.authorization.k8s.io",
    version="v1",
    kind="RoleBinding",
    plural="rolebindings",
    definition="io.k8s.api.rbac.v1.RoleBinding",
    columns=cluster_columns.ROLE_BINDING,
    default=cluster.default_role_binding,
    validate=authorization_validation.validate_role_binding,
    validate_update=immutability.validate_binding_update,
    writes=Writes(name_errors=path_segment_errors, create_on_update=True, checks_as_new=1),
)

ROLE = Resource(
    group="rbac.authorization.k8s.io",
    version="v1",
    kind="Role",
    plural="roles",
    definition="io.k8s.api.rbac.v1.Role",
    columns=WITHOUT_OWN_COLUMNS,
    default=cluster.default_role,
    validate=authorization_validation.validate_role,
    writes=Writes(name_errors=path_segment_errors, create_on_update=True, checks_as_new=1),
)

RESOURCES = (
    CLUSTER_ROLE_BINDING,
    CLUSTER_ROLE,
    ROLE_BINDING,
    ROLE,
)
