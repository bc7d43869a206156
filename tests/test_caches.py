"""Every module with a BoundedCache has a test that compares it with the plain way, or is listed as an exception."""

from pathlib import Path

from tests.support.sources import ROOT

TESTED = {
    "apiserver/test_caches.py": "apiserver/authn/service_accounts apiserver/rest/copies "
    "apiserver/admission/pod_security apiserver/discovery/groups",
    "apiserver/authz/test_cached_decisions.py": "apiserver/authz/rbac apiserver/flow/control apiserver/audit/auditor "
    "apiserver/external/remote",
    "apiserver/authn/test_cached_certificates.py": "serving/client_certificates",
    "api/openapi/test_cached_documents.py": "api/openapi/__init__",
    "client/test_compaction.py": "client/compaction",
    "network/ingress/test_isolation.py": "network/ingress/password_server",
    "scheduler/test_caches.py": "scheduler/model/row_cache scheduler/model/spec_view",
    "scheduler/test_against_reference.py": "scheduler/model/label_sets",
    "serving/test_cached_reviews.py": "serving/reviews",
}
STATE = """apiserver/admission/event_rates apiserver/discovery/openapi apiserver/encryption/metrics client/event_actions
client/event_series controllers/nodes/eviction dashboard/usage scheduler/results/records learn/containers/nodes
learn/containers/notices learn/containers/browser learn/traffic/balancer cluster/stalls/suspects"""
"""These keep counts or history, which cannot be computed again."""
NOT_COMPARED = """apiserver/encryption/kms apiserver/encryption/shared_seeds apiserver/encryption/storage
client/informer controllers/garbage/collector lab/engine/queued lab/inputs/pods scheduler/devices/pools
scheduler/devices/reachability api/schema/structural apiserver/streams/service_addresses"""
"""These have only tests of examples. Do not add to them."""


def test_every_cache_is_listed():
    modules = (path for path in ROOT.rglob("*.py") if b"import BoundedCache" in path.read_bytes())
    found = {path.relative_to(ROOT).with_suffix("").as_posix() for path in modules}
    listed = " ".join((*TESTED.values(), STATE, NOT_COMPARED)).split()
    assert found == set(listed), "compare a new cache with tests/support/caches.py, and add it to TESTED"
    assert [name for name in TESTED if not (Path(__file__).parent / name).exists()] == []
