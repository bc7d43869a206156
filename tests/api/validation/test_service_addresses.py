"""The addresses and IP families that a Service gets, and those that are rejected before anything else is checked."""

import copy

import pytest

from kajitori.api.validation.service_addresses import (
    address_errors,
    change_errors,
    settle_addresses,
    settle_families,
    settle_new_addresses,
)

GIVEN = {
    "type": "ClusterIP",
    "clusterIP": "10.96.0.5",
    "clusterIPs": ["10.96.0.5"],
    "ipFamilies": ["IPv4"],
    "ipFamilyPolicy": "SingleStack",
}
ASIDE = {
    "type": "ClusterIP",
    "clusterIP": "None",
    "clusterIPs": ["None"],
    "ipFamilies": ["IPv4", "IPv6"],
    "ipFamilyPolicy": "RequireDualStack",
}


BOTH = ("IPv4", "IPv6")


def asked_for(spec, old, cluster=("IPv4",)):
    spec = copy.deepcopy(spec)
    if old is None:
        settle_new_addresses(spec)
    else:
        settle_addresses(spec, old)
    return spec, address_errors(spec, old, cluster)


def settled(spec, old=None, cluster=("IPv4",)):
    spec, errors = asked_for(spec, old, cluster)
    assert errors == []
    settle_families(spec, old, cluster)
    return spec


def complaints(spec, old=None, cluster=("IPv4",)):
    spec, errors = asked_for(spec, old, cluster)
    return [f"{e.field}: {e.message}" for e in errors or (change_errors(spec, old) if old else ())]


@pytest.mark.parametrize(
    ("asked", "families", "policy"),
    [
        ({}, ["IPv4"], "SingleStack"),
        ({"ipFamilyPolicy": "PreferDualStack"}, ["IPv4"], "PreferDualStack"),
        ({"clusterIP": "None", "selector": {"a": "b"}}, ["IPv4"], "SingleStack"),
        ({"clusterIP": "None"}, ["IPv4", "IPv6"], "RequireDualStack"),
        ({"clusterIP": "None", "ipFamilies": ["IPv6"]}, ["IPv6", "IPv4"], "RequireDualStack"),
        ({"clusterIP": "None", "ipFamilyPolicy": "SingleStack"}, ["IPv4"], "SingleStack"),
    ],
)
def test_families_of_a_new_service(asked, families, policy):
    spec = settled({"type": "ClusterIP", **asked})
    assert (spec["ipFamilies"], spec["ipFamilyPolicy"]) == (families, policy)


@pytest.mark.parametrize(
    ("asked", "families", "policy"),
    [
        ({}, ["IPv6"], "SingleStack"),
        ({"ipFamilyPolicy": "PreferDualStack"}, ["IPv6", "IPv4"], "PreferDualStack"),
        ({"ipFamilyPolicy": "RequireDualStack", "ipFamilies": ["IPv4"]}, ["IPv4", "IPv6"], "RequireDualStack"),
        ({"ipFamilies": ["IPv4"]}, ["IPv4"], "SingleStack"),
        ({"clusterIP": "10.96.0.5"}, ["IPv4"], "SingleStack"),
        ({"clusterIP": "None", "selector": {"a": "b"}}, ["IPv6"], "SingleStack"),
        ({"clusterIP": "None"}, ["IPv6", "IPv4"], "RequireDualStack"),
    ],
)
def test_families_of_a_new_service_where_ipv6_comes_first(asked, families, policy):
    spec = settled({"type": "ClusterIP", **asked}, cluster=("IPv6", "IPv4"))
    assert (spec["ipFamilies"], spec["ipFamilyPolicy"]) == (families, policy)


def test_a_service_gains_and_loses_its_second_family_with_the_policy():
    dual = settled({**GIVEN, "ipFamilyPolicy": "PreferDualStack"}, GIVEN, BOTH)
    assert dual["ipFamilies"] == ["IPv4", "IPv6"]
    dual["clusterIPs"] = ["10.96.0.5", "fd00::5"]
    single = settled({**dual, "ipFamilyPolicy": "SingleStack"}, dual, BOTH)
    assert (single["ipFamilies"], single["clusterIPs"]) == (["IPv4"], ["10.96.0.5"])
    for less in ({"clusterIPs": ["10.96.0.5"]}, {"ipFamilies": ["IPv4"]}):
        assert "must be 'SingleStack' to release" in complaints({**dual, **less}, dual, BOTH)[0]
    assert "expected an IPv6 value" in complaints({**dual, "ipFamilies": ["IPv6", "IPv4"]}, dual, BOTH)[0]


def test_a_service_that_prefers_both_stays_as_it_is_when_the_cluster_gains_a_family():
    old = {**GIVEN, "ipFamilyPolicy": "PreferDualStack"}
    assert settled(old, old, BOTH)["ipFamilies"] == ["IPv4"]


@pytest.mark.parametrize(
    ("said", "address"),
    [
        ({}, "10.96.0.5"),
        ({"clusterIP": "10.96.0.5"}, "10.96.0.5"),
        ({"clusterIPs": ["10.96.0.5"]}, "10.96.0.5"),
        ({"clusterIP": "", "clusterIPs": []}, "10.96.0.5"),
    ],
)
def test_update_that_omits_the_cluster_ip_keeps_it(said, address):
    spec = settled({"type": "NodePort", **said}, GIVEN)
    assert (spec["clusterIP"], spec["clusterIPs"], spec["ipFamilies"]) == (address, [address], ["IPv4"])


def test_single_stack_policy_releases_the_second_family():
    assert settled({**ASIDE, "ipFamilyPolicy": "SingleStack"}, ASIDE)["ipFamilies"] == ["IPv4"]
    found = complaints({**ASIDE, "ipFamilies": ["IPv4"]}, ASIDE)
    assert len(found) == 1 and found[0].endswith("must be 'SingleStack' to release the secondary IP family"), found


@pytest.mark.parametrize(
    ("asked", "complaint"),
    [
        ({"clusterIPs": ["10.96.0.5"]}, "must be empty when `clusterIP` is not specified"),
        ({"clusterIP": "10.96.0.5", "clusterIPs": ["10.96.0.6"]}, "first value must match `clusterIP`"),
        ({"clusterIP": "None", "clusterIPs": ["None", "10.96.0.5"]}, "'None' must be the first and only value"),
        ({"clusterIP": "http"}, 'spec.clusterIPs[0]: Invalid value: "http": must be a valid IP address'),
        ({"clusterIP": "fd00::5", "ipFamilies": ["IPv4"]}, "expected an IPv4 value as indicated by `ipFamilies[0]`"),
        ({"clusterIP": "fd00::5"}, 'spec.clusterIPs[0]: Invalid value: ["fd00::5"]: IPv6 is not configured'),
        ({"ipFamilies": ["IPv4", "IPv4"]}, 'spec.ipFamilies[1]: Duplicate value: "IPv4"'),
        ({"ipFamilies": ["IPv4", "IPv6"]}, "must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families"),
        ({"ipFamilies": ["IPv6"]}, 'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster'),
        ({"ipFamilyPolicy": "RequireDualStack"}, "this cluster is not configured for dual-stack services"),
    ],
)
def test_contradictory_ip_families_are_rejected(asked, complaint):
    found = complaints({"type": "ClusterIP", **asked})
    assert len(found) == 1 and complaint in found[0], found


@pytest.mark.parametrize(
    ("said", "complaint"),
    [
        ({"clusterIP": "1.2.3.4"}, 'spec.clusterIPs[0]: Invalid value: ["1.2.3.4"]: may not change once set'),
        ({"clusterIP": "http"}, 'spec.clusterIPs[0]: Invalid value: "http": must be a valid IP address'),
        (
            {"clusterIPs": ["1.2.3.4"]},
            'spec.clusterIPs: Invalid value: ["1.2.3.4"]: first value must match `clusterIP`',
        ),
    ],
)
def test_cluster_ip_is_immutable(said, complaint):
    found = complaints({**GIVEN, **said}, GIVEN)
    assert len(found) == 1 and found[0].startswith(complaint), found
    assert complaints({"type": "ExternalName"}, GIVEN) == []
