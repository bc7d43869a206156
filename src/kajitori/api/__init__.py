"""The semantics of the Kubernetes API, without I/O: resources, schemas, defaulting, validation, patches and selectors.

`kinds` has one module for each API group, with one `resource.Resource` for each kind; `registry` lists them all. The
other subpackages hold the logic that kinds share: `schema`, `defaults`, `validation`, `warnings`, `columns`, `patch`,
`selectors`, `openapi`, `protobuf`, `objects`, `values`, and CEL in `cel` and `expressions`.
"""

from typing import TYPE_CHECKING

from kajitori.kit.exports import export_lazily

if TYPE_CHECKING:
    from kajitori.api.errors import AlreadyExists as AlreadyExists
    from kajitori.api.errors import Conflict as Conflict
    from kajitori.api.errors import Forbidden as Forbidden
    from kajitori.api.errors import Invalid as Invalid
    from kajitori.api.errors import NotFound as NotFound
    from kajitori.api.errors import StatusError as StatusError
    from kajitori.api.kinds.apps import DAEMON_SET as DAEMON_SET
    from kajitori.api.kinds.apps import DEPLOYMENT as DEPLOYMENT
    from kajitori.api.kinds.apps import REPLICA_SET as REPLICA_SET
    from kajitori.api.kinds.apps import STATEFUL_SET as STATEFUL_SET
    from kajitori.api.kinds.batch import CRON_JOB as CRON_JOB
    from kajitori.api.kinds.batch import JOB as JOB
    from kajitori.api.kinds.coordination import LEASE as LEASE
    from kajitori.api.kinds.core import CONFIG_MAP as CONFIG_MAP
    from kajitori.api.kinds.core import NAMESPACE as NAMESPACE
    from kajitori.api.kinds.core import NODE as NODE
    from kajitori.api.kinds.core import POD as POD
    from kajitori.api.kinds.core import SECRET as SECRET
    from kajitori.api.kinds.core import SERVICE as SERVICE
    from kajitori.api.kinds.discovery import ENDPOINT_SLICE as ENDPOINT_SLICE
    from kajitori.api.meta import Object as Object
    from kajitori.api.meta import ObjectKey as ObjectKey
    from kajitori.api.meta import annotations_of as annotations_of
    from kajitori.api.meta import is_deleting as is_deleting
    from kajitori.api.meta import labels_of as labels_of
    from kajitori.api.meta import name_of as name_of
    from kajitori.api.meta import namespace_of as namespace_of
    from kajitori.api.meta import uid_of as uid_of
    from kajitori.api.resource import Resource as Resource
    from kajitori.api.times import parse_timestamp as parse_timestamp

export_lazily(
    __name__,
    {
        ".resource": "Resource",
        ".kinds.core": "POD NODE NAMESPACE SERVICE CONFIG_MAP SECRET",
        ".kinds.apps": "DEPLOYMENT REPLICA_SET STATEFUL_SET DAEMON_SET",
        ".kinds.batch": "JOB CRON_JOB",
        ".kinds.coordination": "LEASE",
        ".kinds.discovery": "ENDPOINT_SLICE",
        ".meta": "Object ObjectKey name_of namespace_of uid_of labels_of annotations_of is_deleting",
        ".errors": "StatusError NotFound Conflict AlreadyExists Forbidden Invalid",
        ".times": "parse_timestamp",
    },
)
