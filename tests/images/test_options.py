"""The options of a build mean what they mean to Docker."""

import tarfile
from dataclasses import replace
from functools import partial
from unittest.mock import ANY, call

import pytest

from kajitori.images import build_command
from kajitori.images.build_command import build
from kajitori.images.build_request import build_request
from kajitori.images.mirrors import host_sources
from kajitori.images.options import DockerfileOptions
from kajitori.images.platforms import Platform
from kajitori.kit.errors import CommandError
from tests.support.doubles import stub, write_files
from tests.support.programs import fake_programs


@pytest.fixture
def request_with(tmp_path, monkeypatch):
    monkeypatch.chdir(write_files(tmp_path, {"Dockerfile": "\ufeffFROM scratch", "file": "", "BOTH": ""}))
    monkeypatch.setenv("BOTH", "set")
    return lambda **options: build_request(tmp_path, DockerfileOptions(("web",), **options))


@pytest.mark.parametrize(
    ("given", "source"),
    [
        ("id=a,src=file", "file,src=file"),
        ("ID=a,source=file", "file,src=file"),
        ("id=file", "file,src=file"),
        ("id=BOTH,type=file", "file,src=BOTH"),
        ("id=BOTH,src=file", "file,src=file"),
        ("id=BOTH", "env,env=BOTH"),
        ("id=a,env=V", "env,env=V"),
        ("id=a,type=env,src=V", "env,env=V"),
    ],
)
def test_a_secret_comes_from_a_file_or_a_variable(request_with, given, source):
    assert str(*request_with(secrets=(given,)).secrets).endswith(f",type={source}")


@pytest.mark.parametrize("given", ["src=file", "id=file,value=hunter2", "id=file,type=hunter2", "id=missing"])
def test_an_invalid_secret_is_not_echoed(request_with, given):
    with pytest.raises(CommandError, match="--secret") as raised:
        request_with(secrets=(given,))
    assert "hunter2" not in str(raised.value)


def test_an_argument_without_a_value_comes_from_the_environment(request_with):
    assert request_with(build_args=("BOTH", "NOT_SET", "A=", "B=c=d")).build_args == {
        "BOTH": "set",
        "A": "",
        "B": "c=d",
    }


@pytest.mark.parametrize(
    ("given", "normal"),
    [
        ("Linux/x86_64/v1", "linux/amd64"),
        ("linux/arm64/v8", "linux/arm64"),
        ("arm", "linux/arm/v7"),
        ("linux/arm/v6", "linux/arm/v6"),
    ],
)
def test_a_platform_is_normalized_as_by_containerd(given, normal):
    found = Platform.parse(given)
    assert (str(found), Platform.of(found.fields())) == (normal, found)
    assert found.accepts(replace(found, variant="v3")) is (normal.count("/") == 1)


def test_dockers_predefined_arguments_describe_the_platform():
    assert Platform.parse("arm").arguments("TARGET") == {
        "TARGETPLATFORM": "linux/arm/v7",
        "TARGETOS": "linux",
        "TARGETOSVERSION": "",
        "TARGETARCH": "arm",
        "TARGETVARIANT": "v7",
    }


@pytest.mark.parametrize(("code", "sources"), [(0, ["deb http://mirror sid main"]), (1, [])])
def test_apt_is_asked_for_the_hosts_mirror(tmp_path, code, sources):
    with fake_programs(tmp_path, {"apt-get": f"echo trixie-updates http://mirror; exit {code}"}) as calls:
        assert host_sources("sid") == sources
        assert calls() == ["apt-get indextargets --no-release-info --format $(RELEASE) $(REPO_URI)"]


def test_the_cluster_is_checked_before_the_build_and_gets_its_output(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    write_files(tmp_path, {"image.toml": 'name = "web:1"\n[files]\na = "/a"', "a": ""})
    output, load = tmp_path / "web.tar", stub(monkeypatch, build_command, "load_images")
    check = stub(monkeypatch, build_command, "nodes_to_load_into", effect=[CommandError("down"), []])
    run = partial(build, tmp_path, tmp_path / "image.toml", DockerfileOptions(), output, load=True)
    with pytest.raises(CommandError):
        run()
    assert not output.exists()
    assert tarfile.is_tarfile(run())
    assert (check.call_args, load.call_args_list) == (call(tmp_path), [call(tmp_path, [ANY])])
