"""The default audit policy: what it logs, and how existing clusters get it."""

import errno
from collections.abc import Iterator
from pathlib import Path

import orjson
import pytest

from kajitori.api.registry import BUILTIN
from kajitori.apiserver.audit.auditor import Auditor
from kajitori.apiserver.audit.policy import Level, Policy, read_policy
from kajitori.apiserver.audit.sinks import DropCounter, Entry
from kajitori.apiserver.in_process import secured_server
from kajitori.apiserver.requests.interfaces import Attributes, User
from kajitori.apiserver.requests.query import Query
from kajitori.apiserver.requests.types import Request
from kajitori.app.settings import audit_policy
from kajitori.app.settings.audit_policy import AUDIT_POLICY, FILE, upgrade_audit_policy
from kajitori.cluster.datadir.layout import Layout
from kajitori.cluster.datadir.migration.files import migrate
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.configuration.controllers import DECLARATIONS
from kajitori.kit.clock import VirtualClock

EARLIER = sorted((Path(__file__).parent / "released").glob("audit-policy-*.yaml"))
JANE = User("jane", ("system:masters", "system:authenticated"))
WRITES = ("create", "update", "patch", "delete", "deletecollection")
REVIEW_GROUPS = ("authentication.k8s.io", "authorization.k8s.io")


def account(namespace: str, name: str) -> User:
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}", "system:authenticated")
    return User(f"system:serviceaccount:{namespace}:{name}", groups)


@pytest.fixture
def file(tmp_path: Path) -> Path:
    path = Layout(tmp_path).settings / FILE
    path.parent.mkdir()
    path.write_text(AUDIT_POLICY)
    return path


@pytest.fixture
def policy(file: Path) -> Policy:
    return read_policy(file)


def served() -> Iterator[tuple[str, str, str]]:
    """Group, resource and subresource of everything that can change, and of custom resources."""
    for resource in BUILTIN:
        if resource.group not in REVIEW_GROUPS:
            for subresource in ("", *(each.name for each in resource.subresources)):
                yield resource.group, resource.plural, subresource
    for group in ("example.com", "coordination.k8s.io", *REVIEW_GROUPS):
        for subresource in ("", "status", "scale"):
            yield group, "widgets", subresource


@pytest.mark.parametrize(
    "user",
    [JANE, User("system:anonymous"), account("kube-system", "add-on"), account("team", "job-controller")],
    ids=lambda user: user.name,
)
def test_every_write_of_a_user_is_logged(policy: Policy, user: User) -> None:
    writes = [Attributes(user, verb, group, "v1", *rest) for group, *rest in served() for verb in WRITES]
    writes += [Attributes(user, verb, path="/debug/flags/v") for verb in ("post", "put", "patch", "delete")]
    assert [each for each in writes if policy.decide(each).level is Level.NONE or not policy.may_log(each)] == []


def test_built_in_controllers_and_reviews_are_not_logged(policy: Policy) -> None:
    for name in (each.account for each in DECLARATIONS.values() if each.loops):
        assert policy.decide(Attributes(account("kube-system", name), "create", "", "v1", "pods")).level is Level.NONE
    for resource in BUILTIN:
        if resource.group in REVIEW_GROUPS:
            assert not policy.may_log(Attributes(JANE, "create", resource.group, "v1", resource.plural))


class Log:
    is_backlogged = False

    def __init__(self) -> None:
        self.entries: list[Entry] = []
        self.losses = DropCounter("log", VirtualClock())

    def put(self, entry: Entry) -> bool:
        self.entries.append(entry)
        return True

    async def close(self) -> None: ...


async def test_a_server_logs_or_rejects_every_write_whatever_its_path(policy: Policy, tmp_path: Path) -> None:
    """The verb of a path below /watch/ is `watch` with any method."""
    log, clock = Log(), VirtualClock()
    async with secured_server(tmp_path, clock, auditor=Auditor(policy, [log], clock)) as secured:

        async def send(method: str, path: str, body: object) -> int:
            log.entries.clear()
            request = Request(method, path, Query(), {"content-type": "application/json"}, orjson.dumps(body))
            return (await secured.server.respond(request, JANE)).status

        for _ in range(3):  # repeated bodies take a shortcut for users who are not logged
            body = {"metadata": {"generateName": "same-"}}
            assert await send("POST", "/api/v1/namespaces/default/configmaps", body) == 201
            assert [entry.document()["verb"] for entry in log.entries] == ["create"]
        for resource in BUILTIN:
            root = f"/apis/{resource.api_version}" if resource.group else "/api/v1"
            scope = "/namespaces/default" if resource.namespaced else ""
            for end in ("", "/a", *(f"/a/{each.name}" for each in resource.subresources)):
                for method in ("POST", "PUT", "PATCH", "DELETE"):
                    path = f"{root}/watch{scope}/{resource.plural}{end}"
                    assert await send(method, path, {}) == 405, (method, path)


@pytest.mark.parametrize("earlier", EARLIER, ids=lambda path: path.name)
def test_an_unedited_earlier_default_is_replaced(file: Path, tmp_path: Path, earlier: Path) -> None:
    file.write_text(earlier.read_text())
    file.chmod(0o600)
    migrate(Layout(tmp_path), ClusterRecord())
    upgrade_audit_policy(Layout(tmp_path))
    assert file.read_text() == AUDIT_POLICY
    assert file.stat().st_mode & 0o777 == 0o600


def test_an_edited_policy_stays(file: Path, tmp_path: Path) -> None:
    file.write_text(edited := EARLIER[0].read_text() + "# reviewed\n")
    migrate(Layout(tmp_path), ClusterRecord())
    upgrade_audit_policy(Layout(tmp_path))
    assert file.read_text() == edited


def test_a_cluster_without_a_policy_gets_none(tmp_path: Path) -> None:
    upgrade_audit_policy(Layout(tmp_path))
    assert list(tmp_path.iterdir()) == []


def test_a_full_disk_is_reported_and_does_not_prevent_the_start(
    file: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def full(*_: object, **__: object) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    file.write_text(EARLIER[0].read_text())
    migrate(Layout(tmp_path), ClusterRecord())
    monkeypatch.setattr(audit_policy, "replace_file", full)
    upgrade_audit_policy(Layout(tmp_path))
    assert "cannot be upgraded (No space left on device)" in caplog.text


@pytest.mark.parametrize("is_edited", [False, True])
def test_a_missing_account_is_added_unless_a_user_removed_it(file: Path, tmp_path: Path, is_edited: bool) -> None:
    edited = AUDIT_POLICY.replace("  - system:serviceaccount:kube-system:job-controller\n", "").encode()
    file.write_bytes(edited if is_edited else audit_policy.with_checksum(edited.partition(b"\n")[2]))
    upgrade_audit_policy(Layout(tmp_path))
    assert (file.read_text() == AUDIT_POLICY) is not is_edited
