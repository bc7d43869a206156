"""Runtimes and registries of the host's own containerd configuration reach the containerds of nodes."""

import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from kajitori.kubelet.runtime.containerd_config import ContainerdConfig, HostTraits, config_toml

CRI = "io.containerd.grpc.v1.cri"
USUAL = ContainerdConfig(root=Path("/r"), state=Path("/s"), cni_conf_dir=Path("/n"), host_config=Path("/none"))


def cri(folder, **files):
    """The settings that containerd gets when these files exist; `config` is the first one."""
    for name, text in files.items():
        (folder / f"{name}.toml").write_text(text)
    config = replace(USUAL, host_config=folder / "config.toml")
    return tomllib.loads(config_toml(config, HostTraits(may_lower_oom_score=True, snapshotter="native")))["plugins"][
        CRI
    ]


def test_defaults_are_runc_and_the_nodes_own_certs_directory(tmp_path):
    found = cri(tmp_path)
    assert list(found["containerd"]["runtimes"]) == ["runc"]
    assert found["registry"] == {"config_path": "/r/certs.d"}


@pytest.mark.parametrize("plugin", [CRI, "io.containerd.cri.v1.runtime", "cri"])
def test_runtimes_are_inherited_except_systemd_cgroups(tmp_path, plugin):
    text = f"""
    [plugins."{plugin}".containerd]
    default_runtime_name = "nvidia"
    [plugins."{plugin}".containerd.runtimes.runc.options]
    SystemdCgroup = true
    [plugins."{plugin}".containerd.runtimes.nvidia]
    runtime_type = "io.containerd.runc.v2"
    pod_annotations = ["a.*"]
    [plugins."{plugin}".containerd.runtimes.nvidia.options]
    BinaryName = "/usr/bin/nvidia-container-runtime"
    SystemdCgroup = true
    """
    found = cri(tmp_path, config=text)["containerd"]
    options = {"BinaryName": "/usr/bin/nvidia-container-runtime", "SystemdCgroup": False}
    assert found["default_runtime_name"] == "nvidia"
    assert found["runtimes"]["runc"]["options"]["SystemdCgroup"] is False
    assert found["runtimes"]["nvidia"] == {
        "runtime_type": "io.containerd.runc.v2",
        "pod_annotations": ["a.*"],
        "options": options,
    }


def test_logins_stay_in_the_file_without_mirrors_and_tls(tmp_path):
    text = f"""[plugins."{CRI}".registry]
    mirrors."docker.io".endpoint = ["https://r.test"]
    configs."r.test" = {{auth.username = "me", tls.ca_file = "/ca"}}"""
    logins = {"r.test": {"auth": {"username": "me"}}}
    assert cri(tmp_path, config=text)["registry"] == {"config_path": "/r/certs.d", "configs": logins}


def test_imports_take_precedence_and_broken_files_are_ignored(tmp_path):
    main = f'imports = ["*.toml"]\n[plugins."{CRI}".registry]\nheaders.a = ["old"]'
    more = f'[plugins."{CRI}".registry]\nheaders.a = ["new"]'
    found = cri(tmp_path, config=main, more=more, odd="plugins = 3", wrong="[")
    assert found["registry"]["headers"] == {"a": ["new"]}


@pytest.mark.parametrize(
    ("version", "plugins", "has_deprecated"),
    [((1, 6), "bin_dir", True), ((2, 0), "bin_dir", True), ((2, 1), "bin_dirs", True), ((2, 4), "bin_dirs", False)],
)
def test_each_version_gets_only_settings_that_it_has(tmp_path, version, plugins, has_deprecated):
    (tmp_path / "config.toml").write_text(
        f'version = 2\n[plugins."{CRI}".registry.configs."a.test".auth]\nusername = "u"'
    )
    config = replace(USUAL, host_config=tmp_path / "config.toml")
    found = tomllib.loads(config_toml(config, HostTraits(True, "native"), version))["plugins"][CRI]
    assert found["cni"].keys() & {"bin_dir", "bin_dirs"} == {plugins}
    assert ("configs" in found["registry"], "enable_cdi" in found) == (has_deprecated, has_deprecated)
