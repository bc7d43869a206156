"""The copy of upstream's OpenAPI definitions that the build makes."""

import importlib.util
import sys
import tomllib
from importlib.metadata import distribution
from types import SimpleNamespace

import pytest

from kajitori.api.schema import definitions
from kajitori.upstream import schema_files
from kajitori.upstream.release import RELEASE
from tools.harness.cluster import ROOT


def read_from(directory, monkeypatch):
    monkeypatch.setattr(definitions, "DIRECTORY", directory)
    return definitions.definitions.__wrapped__(), definitions.documented_definitions()


def without_the_package(monkeypatch):
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None)


@pytest.mark.unsampled
def test_the_copy_replaces_the_package(tmp_path, monkeypatch):
    from_package = read_from(tmp_path, monkeypatch)
    schema_files.write(tmp_path)
    without_the_package(monkeypatch)
    brief, documented = read_from(tmp_path, monkeypatch)
    assert (brief, documented) == from_package
    name = "io.k8s.api.scheduling.v1.PriorityClass"
    assert "description" in documented[name]
    assert "description" not in brief[name]
    assert list(brief[name]["properties"]["description"]) == ["type"]


def test_the_copy_names_its_source_version_and_licence(tmp_path):
    schema_files.write(tmp_path)
    notice = (tmp_path / f"v{RELEASE}.0" / "NOTICE").read_text()
    for fact in ("kubernetes-validate 1.37.", f"Kubernetes v{RELEASE}.0", "Apache License", "Will Thames"):
        assert fact in notice


def test_missing_schemas_are_reported_with_the_fix(tmp_path, monkeypatch):
    without_the_package(monkeypatch)
    with pytest.raises(RuntimeError, match="install Kajitori with pip"):
        read_from(tmp_path, monkeypatch)


def test_a_build_without_isolation_finds_its_requirements_in_the_dev_extra():
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())
    assert set(settings["build-system"]["requires"]) <= set(settings["project"]["optional-dependencies"]["dev"])


def test_a_second_build_with_pip_credits_the_right_package(tmp_path, monkeypatch):
    own = distribution("kajitori")
    of_pip = SimpleNamespace(find_spec=lambda *_: None, find_distributions=lambda _: [own])
    monkeypatch.setattr(sys, "meta_path", [of_pip, *sys.meta_path])
    schema_files._write(tmp_path, 36)
    assert "from kubernetes-validate 1." in (tmp_path / "NOTICE").read_text()
