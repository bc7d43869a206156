"""Which hosts a login may reach in a pull."""

import pytest

from kajitori.kubelet.runtime.credentials import Credential
from kajitori.kubelet.runtime.registries.model import Registries, mirror_at
from kajitori.kubelet.runtime.registries.pull_attempts import plan_attempts

LOGIN, OTHER = Credential("ci", "word"), Credential("other", "word")
MIRRORS = {"*": [mirror_at("https://mirror.test", has_api_path=False)]}


def plan(registries, *secret, containerd_has_logins=True):
    found = plan_attempts("alias.test/app", registries, [secret], (), (), containerd_has_logins=containerd_has_logins)
    return [each and (each.username, each.server) for each in found]


def test_without_a_mirror_a_login_follows_the_registrys_redirects():
    assert plan(Registries(), ("alias.test", LOGIN), ("other.test", OTHER)) == [("ci", "")]


def test_beside_a_mirror_a_login_reaches_only_the_hosts_that_its_secret_names_for_it():
    secret = [("alias.test", LOGIN), ("real.test/team", LOGIN), ("*.test", LOGIN), ("other.test", OTHER)]
    assert plan(Registries(mirrors=MIRRORS), *secret[:2], secret[3]) == [("ci", "alias.test"), ("ci", "real.test")]
    assert all(server and "*" not in server for _, server in plan(Registries(mirrors=MIRRORS), *secret))


@pytest.mark.parametrize(("has_logins", "expected"), [(True, None), (False, ("ci", "alias.test"))])
def test_the_node_sends_the_hosts_logins_if_containerd_cannot(has_logins, expected):
    registries = Registries(mirrors=MIRRORS, logins=[("alias.test", LOGIN)])
    assert plan(registries, containerd_has_logins=has_logins) == [expected]
