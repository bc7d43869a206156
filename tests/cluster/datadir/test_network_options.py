"""`--cluster-domain` and `--disable cni`: their values, and what a cluster remembers of them."""

from dataclasses import replace

import pytest

from kajitori.api.values.cluster_domain import CLUSTER_DOMAIN
from kajitori.app.settings.apiserver import read_settings
from kajitori.cluster.credentials.prepare import alternative_names
from kajitori.cluster.datadir.network_options import (
    DOMAIN_LENGTH_MAX,
    checked_domain,
    reject_changes,
    reject_further_nodes,
)
from kajitori.cluster.datadir.record import ClusterRecord
from kajitori.kit.errors import CommandError
from kajitori.network.dns.custom_rules_sources import read_custom_rules

CORP, WITHOUT_CNI = ClusterRecord(nodes=0, cluster_domain="corp.test"), ClusterRecord(disable=("cni",))
LONGEST = f"{'a' * 63}.{'b' * (DOMAIN_LENGTH_MAX - 64)}"


@pytest.mark.parametrize(("given", "domain"), [("Corp.Test.", "corp.test"), ("k8s", "k8s"), (LONGEST, LONGEST)])
def test_a_domain_is_normalized(given, domain):
    assert checked_domain(given) == domain


@pytest.mark.parametrize(
    "given",
    [
        "",
        ".",
        "a..b",
        "a_b",
        "-a",
        "a\n",
        "10.0.0.1",
        "\u212a8s",
        "a" * 64,
        LONGEST + "b",
        "a.localhost",
        "in-addr.arpa",
    ],
)
def test_an_unusable_domain_is_rejected(given):
    with pytest.raises(CommandError, match="--cluster-domain"):
        checked_domain(given)


@pytest.mark.parametrize("other", [CORP, WITHOUT_CNI])
def test_the_options_of_an_existing_cluster_cannot_change(other):
    reject_changes(other, replace(other, disable=(*other.disable, "ingress")))
    for before, after in ((ClusterRecord(), other), (other, ClusterRecord())):
        with pytest.raises(CommandError, match="this cluster was created with"):
            reject_changes(before, after)


@pytest.mark.parametrize("change", [{"nodes": 2}, {"joined_as": "shop"}])
def test_a_cluster_without_cni_has_one_node(change):
    reject_further_nodes(WITHOUT_CNI)
    reject_further_nodes(ClusterRecord(**change))
    with pytest.raises(CommandError, match="only one real node"):
        reject_further_nodes(replace(WITHOUT_CNI, **change))


def test_the_certificate_and_the_issuer_follow_the_domain():
    assert ClusterRecord().cluster_domain == CLUSTER_DOMAIN
    assert [name for name in alternative_names(CORP) if ".svc." in name] == ["kubernetes.default.svc.corp.test"]
    settings = read_settings((), "corp.test")
    assert settings.issuers == settings.audiences == ("https://kubernetes.default.svc.corp.test",)
    assert read_settings(("--service-account-issuer=https://id",), "corp.test").issuers == ("https://id",)


@pytest.mark.parametrize(("zone", "problems"), [("corp.test", 0), ("cluster.local", 1)])
def test_a_corefile_is_compared_with_the_domain(zone, problems):
    rules = read_custom_rules({"coredns": {"Corefile": f".:53 {{\nkubernetes {zone}\n}}"}}, "corp.test")
    assert len(rules.problems) == problems


@pytest.mark.parametrize(("given", "reason"), [(f"{LONGEST}b", "must have at most"), ("localhost", "is reserved")])
def test_a_well_formed_domain_is_rejected_with_its_reason(given, reason):
    with pytest.raises(CommandError, match=reason):
        checked_domain(given)
