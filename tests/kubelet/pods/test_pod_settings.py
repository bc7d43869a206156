"""DNS, hosts files, cgroups, security and sandbox settings of a pod."""

import json
from pathlib import Path

import pytest

from kajitori.kit.mounts import filesystem_of
from kajitori.kubelet.cgroups.files import cpu_weight, limits_swap, make_cgroup
from kajitori.kubelet.cgroups.limits import (
    CgroupTraits,
    class_resources,
    container_resources,
    cpu_shares,
    huge_page_resource,
    pod_cgroup,
    pod_level_resources,
)
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.images.puller import normalise
from kajitori.kubelet.pods.admission import HostFeatures, rejection
from kajitori.kubelet.pods.dns import parse_resolv_conf, pod_dns, read_host_dns
from kajitori.kubelet.pods.environment import ConfigProblem
from kajitori.kubelet.pods.hosts_file import LongHostname, hosts_text, kernel_hostname, pod_hostname, with_node
from kajitori.kubelet.pods.sandbox_spec import sandbox_config
from kajitori.kubelet.pods.security import container_security, masked_paths, pod_namespaces
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig, HostTraits, config_toml
from kajitori.kubelet.runtime.cri_messages import resources as resource_message
from kajitori.kubelet.runtime.interface import (
    DnsConfig,
    ImageRecord,
    NamespaceMode,
    ProfileKind,
    Resources,
    SecurityProfile,
    SelinuxLabel,
)
from kajitori.kubelet.runtime.labels import POD_MANIFEST, POD_UID

HOST_DNS = parse_resolv_conf("nameserver 192.0.2.53 # ours\nsearch example.org corp\noptions edns0 ndots:2\n")
SUFFIXES = ("shop.svc.cluster.local", "svc.cluster.local", "cluster.local")


def pod(containers=None, **spec):
    metadata = {"name": "web-0", "namespace": "shop", "uid": "u-1"}
    return {"metadata": metadata, "spec": {"containers": containers or [{"name": "main"}], **spec}}


def dns(**spec):
    found, omitted = pod_dns(pod(**spec), HOST_DNS, ("10.96.0.10",), "cluster.local")
    assert omitted == ()
    return found


@pytest.mark.parametrize(
    ("spec", "servers", "searches", "options"),
    [
        ({}, ("10.96.0.10",), (*SUFFIXES, "example.org", "corp"), ("ndots:5",)),
        ({"dnsPolicy": "Default"}, ("192.0.2.53",), ("example.org", "corp"), ("edns0", "ndots:2")),
        ({"hostNetwork": True}, ("192.0.2.53",), ("example.org", "corp"), ("edns0", "ndots:2")),
        (
            {"hostNetwork": True, "dnsPolicy": "ClusterFirstWithHostNet"},
            ("10.96.0.10",),
            (*SUFFIXES, "example.org", "corp"),
            ("ndots:5",),
        ),
        (
            {"dnsPolicy": "None", "dnsConfig": {"nameservers": ["1.1.1.1"], "searches": ["x"]}},
            ("1.1.1.1",),
            ("x",),
            (),
        ),
        (
            {"dnsConfig": {"options": [{"name": "ndots", "value": "2"}, {"name": "edns0"}]}},
            ("10.96.0.10",),
            (*SUFFIXES, "example.org", "corp"),
            ("ndots:2", "edns0"),
        ),
    ],
)
def test_resolver_settings_follow_the_policy(spec, servers, searches, options):
    assert dns(**spec) == DnsConfig(servers, searches, options)


def test_resolver_settings_are_truncated_to_their_limits():
    wanted = {"nameservers": ["1.1.1.1", "2.2.2.2", "3.3.3.3"], "searches": ["a." * 120 + "com", "x" * 254]}
    found, omitted = pod_dns(pod(dnsConfig=wanted), HOST_DNS, ("10.96.0.10",), "cluster.local")
    assert found.servers == ("10.96.0.10", "1.1.1.1", "2.2.2.2")
    assert found.searches == (*SUFFIXES, "example.org", "corp", "a." * 120 + "com")
    assert [message.split()[0] for message in omitted] == ["Nameserver", "Search"]
    many = {"searches": [f"{number}.{'d' * 240}" for number in range(20)]}
    found, _ = pod_dns(pod(dnsPolicy="None", dnsConfig=many), HOST_DNS, (), "")
    assert len(" ".join(found.searches)) <= 2048


def test_the_hosts_own_stub_resolver_is_not_given_to_pods(tmp_path, monkeypatch):
    usual, real = tmp_path / "resolv.conf", tmp_path / "resolved.conf"
    usual.write_text("nameserver 127.0.0.53\nsearch lan\n")
    real.write_text("nameserver 192.0.2.1\nsearch lan.\n")
    assert read_host_dns(usual, real).servers == ("127.0.0.53",)
    monkeypatch.setattr("kajitori.kubelet.pods.dns.HOST_FILE", usual)
    assert read_host_dns(usual, real) == DnsConfig(("192.0.2.1",), ("lan",))
    assert read_host_dns(usual, tmp_path / "none").servers == ("127.0.0.53",)
    assert read_host_dns(None) == DnsConfig()


def test_hosts_file_has_the_pod_and_its_aliases():
    aliases = [{"ip": "192.0.2.9", "hostnames": ["a", "b"]}]
    text = hosts_text(pod(hostAliases=aliases), ("10.244.0.5",), "web-0", "db.shop.svc.cluster.local", "ignored")
    assert text.startswith("# Kubernetes-managed hosts file.\n")
    assert "10.244.0.5\tweb-0.db.shop.svc.cluster.local\tweb-0\n" in text
    assert text.endswith("\n# Entries added by HostAliases.\n192.0.2.9\ta\tb\n")


def test_hosts_file_of_a_host_network_pod_is_the_hosts_own():
    text = hosts_text(pod(hostNetwork=True), (), "node", "", "127.0.0.1 localhost\n")
    assert text == "# Kubernetes-managed hosts file (host network).\n127.0.0.1 localhost\n"


def test_a_node_s_name_can_be_looked_up_on_its_own_network():
    assert with_node("127.0.0.1 localhost\n", "10.89.0.2", "node-2") == "127.0.0.1 localhost\n10.89.0.2\tnode-2\n"
    assert with_node("127.0.1.1 node-2 two\n", "10.89.0.2", "node-2") == "127.0.1.1 node-2 two\n"
    assert with_node("", "10.89.0.2", "node-2") == "10.89.0.2\tnode-2\n"


def test_host_names():
    assert pod_hostname(pod(), "cluster.local") == ("web-0", "")
    assert pod_hostname(pod(subdomain="db"), "cluster.local") == ("web-0", "db.shop.svc.cluster.local")
    assert kernel_hostname(pod(subdomain="db", setHostnameAsFQDN=True), "c.l") == "web-0.db.shop.svc.c.l"
    assert kernel_hostname(pod(hostname="other"), "c.l") == "other"
    with pytest.raises(LongHostname, match=r"is too long \(64 characters is the max, 71 characters requested\)"):
        kernel_hostname(pod(subdomain="d" * 52, setHostnameAsFQDN=True), "c.l")


GIB = 1024**3
TRAITS = CgroupTraits(4 * GIB)


def resources(requests=None, limits=None):
    return {"name": "main", "resources": {"requests": requests or {}, "limits": limits or {}}}


def test_requests_and_limits_become_shares_quota_and_bytes():
    container = resources({"cpu": "500m", "memory": "1Gi"}, {"cpu": "1", "memory": "2Gi"})
    found = container_resources(pod([container]), container, TRAITS)
    assert (found.cpu_shares, found.cpu_quota, found.cpu_period) == (512, 100_000, 100_000)
    assert found.memory_limit_bytes == 2 * GIB
    assert found.oom_score_adj == 750


def test_no_requests_means_minimum_shares_and_the_highest_oom_score():
    found = container_resources(pod([{"name": "main"}]), {"name": "main"}, TRAITS)
    assert (found.cpu_shares, found.cpu_quota, found.memory_limit_bytes, found.oom_score_adj) == (2, 0, 0, 1000)


def test_guaranteed_pods_get_a_low_oom_score():
    container = resources({"cpu": "1", "memory": "1Gi"}, {"cpu": "1", "memory": "1Gi"})
    assert container_resources(pod([container]), container, TRAITS).oom_score_adj == -997
    assert pod_cgroup("/n", pod([container])) == "/n/kubepods/podu-1"
    assert pod_cgroup("/n", pod()) == "/n/kubepods/besteffort/podu-1"


def test_limits_of_the_whole_pod_hold_for_containers_without_their_own():
    own = resources({}, {"memory": "32Mi"})
    whole = pod([{"name": "main"}, own], resources={"limits": {"cpu": "500m", "memory": "64Mi"}})
    found = [container_resources(whole, container, TRAITS) for container in whole["spec"]["containers"]]
    assert [(c.memory_limit_bytes, c.cpu_quota, c.cpu_shares) for c in found] == [
        (64 * 1024**2, 50_000, 512),
        (32 * 1024**2, 50_000, 512),
    ]


def test_oom_score_accounts_for_pod_level_requests_and_sidecars():
    sidecar = {"name": "proxy", "restartPolicy": "Always", "resources": {"requests": {"memory": "0"}}}
    main = resources({"memory": "1Gi"})
    inits = {"initContainers": [sidecar]}
    assert container_resources(pod([main], **inits), sidecar, TRAITS).oom_score_adj == 750
    whole = pod([main], **inits, resources={"requests": {"memory": "3Gi"}})
    assert [container_resources(whole, c, TRAITS).oom_score_adj for c in (main, sidecar)] == [500, 500]


def test_cgroup_v2_containers_have_no_swap_and_are_oom_killed_as_a_group():
    found = container_resources(pod(), {"name": "main"}, CgroupTraits(GIB, is_unified=True, swap_bytes=0))
    assert found.unified == {"memory.oom.group": "1", "memory.swap.max": "0"}
    without = container_resources(pod(), {"name": "main"}, CgroupTraits(GIB, is_unified=True))
    assert without.unified == {"memory.oom.group": "1"}, "a kernel without control of swap has no such file"


@pytest.mark.parametrize(
    ("requests", "limits", "spec", "swap_bytes"),
    [
        ({"memory": "1Gi"}, {}, {}, GIB // 2),
        ({"memory": "512Mi"}, {"memory": "1Gi"}, {}, GIB // 4),
        ({"memory": "1Gi"}, {"memory": "1Gi"}, {}, 0),
        ({"cpu": "1"}, {}, {}, 0),
        ({}, {}, {}, 0),
        ({"memory": "1Gi"}, {}, {"priority": 2_000_000_000}, 0),
        ({"memory": "8Gi"}, {}, {}, 0),
    ],
)
def test_swap_is_shared_by_requests_of_memory(requests, limits, spec, swap_bytes):
    """`LimitedSwap` on a machine of 4 GiB with 2 GiB of swap."""
    container = resources(requests, limits)
    traits = CgroupTraits(4 * GIB, is_unified=True, swap_bytes=2 * GIB)
    found = container_resources(pod([container], **spec), container, traits)
    assert found.unified["memory.swap.max"] == str(swap_bytes)


def test_huge_pages_are_limited_to_what_is_asked_for():
    container = resources({}, {"hugepages-2Mi": "4Mi"})
    found = container_resources(pod([container]), container, CgroupTraits(GIB, page_sizes=(2 * 1024**2, GIB)))
    assert found.huge_pages == {2 * 1024**2: 4 * 1024**2, GIB: 0}
    assert [huge_page_resource(size) for size in (2 * 1024**2, GIB)] == ["hugepages-2Mi", "hugepages-1Gi"]
    limits = resource_message(found).hugepage_limits
    assert [(limit.page_size, limit.limit) for limit in limits] == [("2MB", 4 * 1024**2), ("1GB", 0)]


def test_qos_class_cgroups_get_their_shares_and_limits():
    busy = pod([resources({"cpu": "1900m"})])
    found = class_resources([busy, busy, pod()], {"cpu": 4000, "memory": GIB, "pids": 1000})
    assert {name: group.cpu_shares for name, group in found.items()} == {
        "Guaranteed": 4096,
        "Burstable": 3891,
        "BestEffort": 2,
    }
    assert (found["Guaranteed"].memory_limit_bytes, found["Guaranteed"].pids_limit) == (GIB, 1000)


def test_pod_has_a_limit_only_if_all_its_containers_do():
    whole = pod([resources({}, {"cpu": "1", "memory": "1Gi"}), resources({}, {"cpu": "500m"})])
    found = pod_level_resources(whole)
    assert (found.cpu_quota, found.memory_limit_bytes) == (150_000, 0)
    assert cpu_shares(0) == 2
    limited = resources({}, {"cpu": "1", "memory": "1Gi"})
    assert pod_level_resources(pod([limited])).memory_limit_bytes == GIB
    assert pod_level_resources(pod([limited], initContainers=[{"name": "init"}])).memory_limit_bytes == 0


@pytest.mark.parametrize(
    ("name", "full"),
    [
        ("notes:1", "docker.io/library/notes:1"),
        ("notes", "docker.io/library/notes:latest"),
        ("team/notes:1", "docker.io/team/notes:1"),
        ("index.docker.io/notes:1", "docker.io/library/notes:1"),
        ("localhost/notes:1", "localhost/notes:1"),
        ("Registry/notes:1", "Registry/notes:1"),
        ("registry.test:5000/a/b:2", "registry.test:5000/a/b:2"),
        ("a@sha256:" + "0" * 64, "docker.io/library/a@sha256:" + "0" * 64),
    ],
)
def test_image_names_are_normalized(name, full):
    assert normalise(name) == full


@pytest.mark.parametrize("name", ["UPPER", "a b", "", ":1"])
def test_invalid_image_name_is_rejected(name):
    with pytest.raises(ValueError):
        normalise(name)


IMAGE = ImageRecord(id="i", tags=(), digests=(), size_bytes=1)


def test_container_settings_win_over_the_pods():
    container = {
        "name": "main",
        "securityContext": {
            "runAsUser": 5,
            "capabilities": {"add": ["NET_ADMIN"], "drop": ["ALL"]},
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    context = {"runAsUser": 1, "runAsGroup": 2, "fsGroup": 7, "supplementalGroups": [8]}
    found = container_security(pod([container], securityContext=context), container, IMAGE)
    assert (found.run_as_user, found.run_as_group, found.supplemental_groups) == (5, 2, (8, 7))
    assert (found.add_capabilities, found.drop_capabilities) == (("NET_ADMIN",), ("ALL",))
    assert found.no_new_privileges
    assert found.read_only_root
    assert found.seccomp.kind is ProfileKind.RUNTIME_DEFAULT


def test_run_as_group_alone_uses_the_images_user():
    found = container_security(pod(securityContext={"runAsGroup": 3000}), {"name": "main"}, IMAGE)
    assert (found.run_as_user, found.run_as_group) == (0, 3000)


def test_profiles_of_the_container_win_over_the_pods():
    of_pod = {
        "appArmorProfile": {"type": "Localhost", "localhostProfile": "ours"},
        "seLinuxOptions": {"level": "s0:c1"},
        "supplementalGroupsPolicy": "Strict",
    }
    own = {"name": "main", "securityContext": {"appArmorProfile": {"type": "Unconfined"}}}
    found = [container_security(pod(securityContext=of_pod), c, IMAGE) for c in ({"name": "main"}, own)]
    assert [c.apparmor for c in found] == [
        SecurityProfile(ProfileKind.LOCALHOST, "ours"),
        SecurityProfile(ProfileKind.UNCONFINED),
    ]
    assert (found[0].selinux, found[0].strict_groups) == (SelinuxLabel(level="s0:c1"), True)
    plain = container_security(pod(), {"name": "main"}, IMAGE)
    assert (plain.apparmor, plain.selinux, plain.strict_groups) == (None, None, False)


def test_thermal_throttle_paths_are_masked(tmp_path):
    hidden = tmp_path / "devices/system/cpu/cpu3/thermal_throttle"
    hidden.mkdir(parents=True)
    assert masked_paths(tmp_path)[-1] == str(hidden)


def test_privileged_containers_see_everything():
    container = {"name": "main", "securityContext": {"privileged": True}}
    found = container_security(pod([container]), container, IMAGE)
    assert (found.privileged, found.masked_paths) == (True, ())


@pytest.mark.parametrize(
    ("context", "image", "message"),
    [
        ({"runAsNonRoot": True}, {"uid": 0}, "image will run as root"),
        ({"runAsNonRoot": True, "runAsUser": 0}, {}, "breaks non-root policy"),
        ({"runAsNonRoot": True}, {"username": "app"}, "non-numeric user"),
    ],
)
def test_non_root_is_enforced(context, image, message):
    container = {"name": "main", "securityContext": context}
    record = ImageRecord(id="i", tags=(), digests=(), size_bytes=1, **image)
    with pytest.raises(ConfigProblem, match=message):
        container_security(pod([container]), container, record)


def test_namespaces_are_shared_as_asked():
    assert pod_namespaces(pod()).pid is NamespaceMode.CONTAINER
    assert pod_namespaces(pod(shareProcessNamespace=True)).pid is NamespaceMode.POD
    assert pod_namespaces(pod(hostPID=True)).pid is NamespaceMode.NODE
    assert pod_namespaces(pod(hostNetwork=True)).network is NamespaceMode.NODE
    assert pod_namespaces(pod(), "c-1").pid is NamespaceMode.TARGET


CONTAINERD = ContainerdConfig(root=Path("/r"), state=Path("/s"), cni_conf_dir=Path("/n"))


def test_sandbox_has_the_metadata_to_find_and_stop_it():
    config = KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=Path("/k"), containerd=CONTAINERD)
    ports = [{"containerPort": 80, "hostPort": 8080, "protocol": "TCP"}, {"containerPort": 81}]
    found = sandbox_config(pod([{"name": "main", "ports": ports}]), 2, config, HOST_DNS)
    assert (found.attempt, found.labels[POD_UID], found.cgroup_parent) == (
        2,
        "u-1",
        f"{config.cgroup}/kubepods/besteffort/podu-1",
    )
    assert [(p.host_port, p.container_port) for p in found.port_mappings] == [(8080, 80)]
    assert json.loads(found.annotations[POD_MANIFEST])["spec"]["containers"] == [{"name": "main"}]
    assert found.log_directory == "/k/logs/shop_web-0_u-1"


def test_a_sandbox_has_the_runtimes_own_seccomp_profile_and_not_the_pods():
    config = KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=Path("/k"), containerd=CONTAINERD)
    strict = {"seccompProfile": {"type": "Localhost", "localhostProfile": "p.json"}}
    found = sandbox_config(pod(securityContext=strict), 0, config, HOST_DNS)
    assert found.seccomp == SecurityProfile(ProfileKind.RUNTIME_DEFAULT)


def test_sandbox_reports_its_resources_for_vm_runtimes():
    config = KubeletConfig(node_name="n", node_ips=("192.0.2.1",), root_dir=Path("/k"), containerd=CONTAINERD)
    containers = [resources({}, {"cpu": "1", "memory": "1Gi"}), resources({}, {"cpu": "500m", "memory": "1Gi"})]
    found = sandbox_config(pod(containers, overhead={"cpu": "250m", "memory": "128Mi"}), 0, config, HOST_DNS)
    assert (found.resources.memory_limit_bytes, found.resources.cpu_quota) == (2 * GIB, 150_000)
    assert (found.overhead.memory_limit_bytes, found.overhead.cpu_quota) == (128 * 1024**2, 25_000)


def test_containerd_configuration_fits_the_host():
    text = config_toml(CONTAINERD, HostTraits(may_lower_oom_score=False, snapshotter="native"))
    assert "restrict_oom_score_adj = true" in text
    assert 'snapshotter = "native"' in text
    assert 'sandbox_image = "kajitori.invalid/pause@sha256:' in text


def test_the_file_system_of_a_path_is_the_nearest_mount():
    mountinfo = b"1 0 8:1 / / rw - ext4 /dev/a rw\n2 1 0:5 / /var/lib rw - overlay overlay rw\n"
    assert filesystem_of(Path("/var/lib/x"), mountinfo) == "overlay"
    assert filesystem_of(Path("/var/library"), mountinfo) == "ext4"


def test_node_rejects_a_pod_that_does_not_fit():
    allocatable = {"cpu": "2", "memory": "4Gi", "pods": "2"}
    one = pod([resources({"cpu": "1500m"})])
    assert rejection(one, [], allocatable, None) is None
    reason, message = rejection(one, [one], allocatable, None)
    assert reason == "OutOfcpu"
    assert message == "Node didn't have enough resource: cpu, requested: 1500, used: 1500, capacity: 2000"
    assert rejection(pod(), [pod(), pod()], allocatable, None)[0] == "OutOfpods"
    wants = pod([resources({"example.com/gpu": "2"})])
    assert rejection(wants, [wants], allocatable, None) is None
    assert rejection(wants, [wants], {**allocatable, "example.com/gpu": "3"}, None)[0] == "OutOfexample.com/gpu"
    here, there = (pod([{"name": "c", "ports": [{"hostPort": 80, "hostIP": ip}]}]) for ip in ("10.0.0.1", "10.0.0.2"))
    assert rejection(here, [there], allocatable, None) is None
    anywhere = pod([{"name": "c", "ports": [{"hostPort": 80}]}])
    assert rejection(anywhere, [there], allocatable, None)[0] == "NodePorts"


@pytest.mark.parametrize(
    ("spec", "reason", "message"),
    [
        ({"os": {"name": "windows"}}, "PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS"),
        (
            {"securityContext": {"supplementalGroupsPolicy": "Strict"}},
            "SupplementalGroupsPolicyNotSupported",
            "SupplementalGroupsPolicy=Strict is not supported in this node",
        ),
        (
            {"securityContext": {"appArmorProfile": {"type": "RuntimeDefault"}}},
            "AppArmor",
            "Cannot enforce AppArmor: AppArmor is not enabled on the host",
        ),
        (
            {"securityContext": {"sysctls": [{"name": "kernel/msgmax", "value": "1"}]}},
            "SysctlForbidden",
            'forbidden sysctl: "kernel.msgmax" not allowlisted',
        ),
    ],
)
def test_node_rejects_a_pod_with_unsupported_features(spec, reason, message):
    assert rejection(pod(**spec), [], {}, node_object()) == (reason, message)


def test_node_admits_a_pod_with_supported_features():
    able = {**node_object(), "status": {"features": {"supplementalGroupsPolicy": True}}}
    strict = {"supplementalGroupsPolicy": "Strict"}
    assert rejection(pod(os={"name": "linux"}, securityContext=strict), [], {}, able) is None
    profile = {"securityContext": {"appArmorProfile": {"type": "Localhost", "localhostProfile": "ours"}}}
    assert rejection(pod([{"name": "main", **profile}]), [], {}, None, HostFeatures(apparmor=True)) is None
    sysctls = {"sysctls": [{"name": "kernel.msgmax", "value": "1"}]}
    allowed = HostFeatures(unsafe_sysctls=("kernel.msg*",))
    assert rejection(pod(securityContext=sysctls), [], {}, None, allowed) is None


def node_object(*taints, **labels):
    return {"metadata": {"name": "node-a", "labels": labels}, "spec": {"taints": list(taints)}}


def test_node_rejects_pods_with_mismatched_selectors():
    def affinity(**requirement):
        required = {"nodeSelectorTerms": [{"matchExpressions": [requirement]}]}
        return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}

    fast = affinity(key="disk", operator="In", values=["ssd"])
    for wants in (pod(nodeSelector={"disk": "ssd"}), pod(affinity=fast)):
        assert rejection(wants, [], {}, node_object(disk="ssd")) is None
        assert rejection(wants, [], {}, None) is None
        reason, message = rejection(wants, [], {}, node_object(disk="tape"))
        assert reason == "NodeAffinity"
        assert message == "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector"


def test_node_rejects_pods_that_do_not_tolerate_no_execute_taints():
    ends, keeps_off = ({"key": "maintenance", "effect": effect} for effect in ("NoExecute", "NoSchedule"))
    assert rejection(pod(), [], {}, node_object(keeps_off)) is None
    reason, message = rejection(pod(), [], {}, node_object(ends))
    assert reason == "TaintToleration"
    assert message == "Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate"
    assert rejection(pod(tolerations=[{"operator": "Exists"}]), [], {}, node_object(ends)) is None


WHOLE = Resources(cpu_shares=1024, cpu_quota=50_000, cpu_period=100_000, memory_limit_bytes=GIB)


def test_a_pods_cgroup_is_written_in_each_hierarchy_of_version_one(tmp_path):
    for controller in ("cpu", "memory"):
        (tmp_path / controller).mkdir()
    make_cgroup("/n/pod", WHOLE, tmp_path)
    assert (tmp_path / "cpu/n/pod/cpu.shares").read_text() == "1024"
    assert (tmp_path / "cpu/n/pod/cpu.cfs_quota_us").read_text() == "50000"
    assert (tmp_path / "memory/n/pod/memory.limit_in_bytes").read_text() == str(GIB)


def test_a_pods_cgroup_is_written_once_in_version_two(tmp_path):
    (tmp_path / "cgroup.controllers").touch()
    make_cgroup("/n/pod", Resources(cpu_shares=2), tmp_path)
    assert (tmp_path / "n/pod/cpu.weight").read_text() == "1"
    assert (tmp_path / "n/pod/cpu.max").read_text() == "max 100000"
    assert (tmp_path / "n/pod/memory.max").read_text() == "max"
    assert (tmp_path / "n/cgroup.subtree_control").exists()
    assert (cpu_weight(1024), cpu_weight(262144)) == (39, 10000)


def test_swap_limit_support_is_detected_in_a_child_cgroup(tmp_path):
    assert not limits_swap("/n", tmp_path)
    (tmp_path / "cgroup.controllers").touch()
    assert not limits_swap("/n", tmp_path)
    (tmp_path / "n" / "memory.swap.max").touch()
    assert limits_swap("/n", tmp_path)


@pytest.mark.parametrize(
    ("spec", "named"),
    [
        ({"securityContext": {"runAsUser": 65_535, "fsGroup": 65_535}}, ""),
        ({"securityContext": {"fsGroup": 65_536}}, "fsGroup is 65536"),
        ({"securityContext": {"supplementalGroups": [1, 70_000]}}, "supplementalGroups is 70000"),
        ({"initContainers": [{"name": "i", "securityContext": {"runAsGroup": 70_000}}]}, "runAsGroup is 70000"),
        ({"hostUsers": False}, "hostUsers: false"),
    ],
)
def test_a_rootless_node_rejects_ids_that_it_does_not_have(spec: dict, named: str) -> None:
    found = {"metadata": {"name": "a", "namespace": "default"}, "spec": {"containers": [{"name": "a"}], **spec}}
    assert rejection(found, [], {"pods": "1"}, None) is None
    reason, message = rejection(found, [], {"pods": "1"}, None, HostFeatures(ids=65_536)) or ("", "")
    assert (reason, message[: len(named)]) == ("IDNotMapped" if named else "", named)


def test_a_rootless_node_rejects_an_image_whose_user_it_does_not_have(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kajitori.kubelet.pods.security.mapped_ids", lambda: 65_536)
    found, image = {"spec": {}}, ImageRecord(id="i", tags=(), digests=(), size_bytes=1, uid=100_000)
    with pytest.raises(ConfigProblem, match="the image's user is 100000, but this rootless node has only the ids 0 to"):
        container_security(found, {}, image)
    assert container_security(found, {"securityContext": {"runAsUser": 7}}, image).run_as_user == 7
