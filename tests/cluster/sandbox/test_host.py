"""The requirements of a sandbox: subordinate ids, user namespaces and cgroups."""

from pathlib import Path

import pytest

from kajitori.cluster.sandbox import cgroups
from kajitori.cluster.sandbox.requirements import subordinate_ids, user_namespaces


def write(root: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    return root


def test_ranges_count_by_name_and_by_uid(tmp_path: Path) -> None:
    write(tmp_path, {"etc/subuid": "ann:100000:65000\n1000:200000:536\n", "etc/subgid": "ann:100000:65536\n"})
    assert not subordinate_ids("ann", 1000, tmp_path).fatal


def test_the_fix_for_missing_ids_overlaps_no_other_range(tmp_path: Path) -> None:
    write(tmp_path, {"etc/subuid": "ann:100000:65536\nnonsense\n", "etc/subgid": "bob:200000:65536\n"})
    found = subordinate_ids("ann", 1000, tmp_path)
    assert found.fatal
    assert found.remedy == "sudo usermod --add-subuids 265536-331071 --add-subgids 265536-331071 ann"


def test_ubuntus_restriction_needs_a_profile_for_the_program_in_use(tmp_path: Path) -> None:
    profile = "profile rootlesskit /usr/bin/rootlesskit flags=(unconfined) { userns, }"
    write(
        tmp_path,
        {"proc/sys/kernel/apparmor_restrict_unprivileged_userns": "1\n", "etc/apparmor.d/rootlesskit": profile},
    )
    assert not user_namespaces("/usr/bin/rootlesskit", tmp_path).fatal
    assert user_namespaces("/opt/bin/rootlesskit", tmp_path).fatal


def test_disabled_user_namespaces_name_their_sysctl(tmp_path: Path) -> None:
    write(tmp_path, {"proc/sys/user/max_user_namespaces": "0\n"})
    assert "sysctl -w user.max_user_namespaces=" in user_namespaces(None, tmp_path).remedy


@pytest.mark.parametrize("present", ["/a.scope", "/a.scope/init"])
def test_a_sandbox_gets_its_cgroup_below_the_delegated_one(tmp_path: Path, present: str) -> None:
    write(
        tmp_path,
        {"cgroup.controllers": "", "a.scope/cgroup.procs": "", "a.scope/cgroup.controllers": "cpu memory pids"},
    )
    assert cgroups.parents(f"0::{present}\n", tmp_path) == cgroups.Cgroups({tmp_path: tmp_path / "a.scope"})


def test_a_missing_controller_turns_limits_off_and_names_the_fix(tmp_path: Path) -> None:
    write(tmp_path, {"cgroup.controllers": "", "a.scope/cgroup.procs": "", "a.scope/cgroup.controllers": "memory pids"})
    found = cgroups.parents("0::/a.scope\n", tmp_path)
    assert not found.own
    assert "not delegated: cpu;" in found.missing


def test_version_1_needs_every_hierarchy(tmp_path: Path) -> None:
    memberships = "2:cpu,cpuacct:/a\n1:memory:/b\n0::/\n"
    (tmp_path / "cpu,cpuacct").mkdir()
    assert cgroups.parents(memberships, write(tmp_path, {"memory/b/cgroup.procs": ""})) == cgroups.NOT_DELEGATED
    assert len(cgroups.parents(memberships, write(tmp_path, {"cpu,cpuacct/a/cgroup.procs": ""})).own) == 2
