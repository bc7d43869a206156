"""Credentials from programs, which are asked, and whose responses are cached, as upstream's agent does it."""

import asyncio
import json
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.api.kinds.core import SERVICE_ACCOUNT
from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.config import KubeletConfig
from kajitori.kubelet.images.puller import Images
from kajitori.kubelet.metrics import AgentMetrics
from kajitori.kubelet.object_source import Token
from kajitori.kubelet.runtime import credential_providers
from kajitori.kubelet.runtime.containerd_config import ContainerdConfig
from kajitori.kubelet.runtime.credential_provider_config import read_providers
from kajitori.kubelet.runtime.credential_providers import CredentialProviders
from kajitori.kubelet.runtime.credentials import Origin
from tests.support.doubles import read_samples
from tools.harness.fakes.runtime import FakeRuntime

V1 = "credentialprovider.kubelet.k8s.io/v1"
PROVIDER = {"name": "cloud", "matchImages": ["*.cloud.test"], "defaultCacheDuration": "1h", "apiVersion": V1}
ACCOUNT_TOKEN = {"serviceAccountTokenAudience": "cloud", "cacheType": "ServiceAccount", "requireServiceAccount": True}
POD = {"metadata": {"name": "p", "namespace": "default", "uid": "p-1"}, "spec": {"serviceAccountName": "app"}}
IMAGE = "eu.cloud.test/team/app"


class Accounts:
    """One service account, all of whose tokens have the same text."""

    async def get(self, pod_uid: str, resource: Resource, namespace: str, name: str) -> Object | None:
        assert resource is SERVICE_ACCOUNT
        return {
            "metadata": {"name": name, "namespace": namespace, "uid": "a-1", "annotations": {"role": "r", "x": "y"}}
        }

    async def token(self, pod: Object, audience: str, expiration_s: int) -> Token:
        return Token(f"token for {audience}", 0.0, 0.0)


class Cloud:
    """A program that records its requests, and its configuration."""

    def __init__(self, folder: Path, **provider: Any) -> None:
        self.file, self._asked = folder / "providers.yaml", folder / "asked"
        self.programs = folder / "programs"
        self.programs.mkdir()
        self.responds({"cacheKeyType": "Registry", "auth": {"*.cloud.test": {"username": "ann", "password": "pw"}}})
        config = {"apiVersion": "kubelet.config.k8s.io/v1", "kind": "CredentialProviderConfig"}
        self.file.write_text(json.dumps({**config, "providers": [{**PROVIDER, **provider}]}))

    def responds(self, response: Object, code: int = 0) -> None:
        program = self.programs / "cloud"
        text = json.dumps({"kind": "CredentialProviderResponse", "apiVersion": V1, **response})
        program.write_text(f"#!/bin/sh\ncat >> {self._asked}\necho >> {self._asked}\necho '{text}'\nexit {code}\n")
        program.chmod(0o755)

    @property
    def asked(self) -> list[Object]:
        return [json.loads(line) for line in self._asked.read_text().splitlines()] if self._asked.exists() else []

    def providers(self, clock: VirtualClock, metrics: AgentMetrics | None = None) -> CredentialProviders:
        return CredentialProviders(clock, Accounts(), self.file, self.programs, metrics)


async def test_credentials_are_cached_by_the_responses_duration_and_key_type(tmp_path: Path) -> None:
    cloud, clock = Cloud(tmp_path), VirtualClock()
    providers = cloud.providers(clock)
    ((place, credential),) = await providers.places(POD, IMAGE)
    assert (place, credential.username, credential.password, credential.origin) == (
        "*.cloud.test",
        "ann",
        "pw",
        None,
    )
    assert cloud.asked == [{"kind": "CredentialProviderRequest", "apiVersion": V1, "image": IMAGE}]
    assert await providers.places(POD, "eu.cloud.test/other")
    assert not await providers.places(POD, "docker.io/library/app")
    assert len(cloud.asked) == 1
    assert await providers.places(POD, "us.cloud.test/app")
    await clock.advance(3601)
    cloud.responds({"cacheKeyType": "Global", "cacheDuration": "0s", "auth": None})
    assert not await providers.places(POD, IMAGE)
    assert not await providers.places(POD, IMAGE)
    assert len(cloud.asked) == 4, "nothing is kept of an answer that holds for no time"


async def test_provider_gets_the_service_account_token_and_requested_annotations(tmp_path: Path) -> None:
    token = {**ACCOUNT_TOKEN, "requiredServiceAccountAnnotationKeys": ["role"]}
    cloud = Cloud(tmp_path, tokenAttributes=token)
    providers = cloud.providers(VirtualClock())
    ((_, credential),) = await providers.places(POD, IMAGE)
    assert credential.origin == Origin("a-1", "default", "app", is_account=True)
    (asked,) = cloud.asked
    assert (asked["serviceAccountToken"], asked["serviceAccountAnnotations"]) == ("token for cloud", {"role": "r"})
    assert not await providers.places({**POD, "spec": {}}, IMAGE), "a static pod has no account"
    cloud.responds({"cacheKeyType": "Image", "auth": {"a.cloud.test": {"username": "", "password": "token for cloud"}}})
    assert not await providers.places(POD, "a.cloud.test/app"), "what is of one pod would be given to others"


@pytest.mark.parametrize(
    ("response", "code", "why"),
    [
        ({"cacheKeyType": "Image"}, 3, "exit status 3"),
        ({"cacheKeyType": "Pod"}, 0, "its cacheKeyType is not one of Image, Registry, Global"),
        ({"apiVersion": "v1"}, 0, "it responded with 'v1' instead of"),
    ],
)
async def test_failing_provider_loses_only_its_own_credentials(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, response: Object, code: int, why: str
) -> None:
    cloud = Cloud(tmp_path)
    cloud.responds(response, code)
    assert await cloud.providers(VirtualClock()).places(POD, IMAGE) == []
    assert f"credential provider cloud, for {IMAGE}: {why}" in caplog.text


@pytest.mark.parametrize(
    ("provider", "why"),
    [
        ({"name": "../sh"}, "name: '../sh': must be the name of a program"),
        ({"name": "none"}, "name: the binary"),
        ({"matchImages": []}, "matchImages: required"),
        ({"defaultCacheDuration": None}, "defaultCacheDuration: required"),
        ({"apiVersion": "v1"}, "apiVersion: 'v1': must be one of"),
        ({"token": {}}, "token: unknown field"),
        (
            {"tokenAttributes": {**ACCOUNT_TOKEN, "cacheType": "Pod"}},
            "tokenAttributes.cacheType: 'Pod': must be one of",
        ),
    ],
)
def test_a_mistake_in_the_configuration_is_named(tmp_path: Path, provider: Object, why: str) -> None:
    cloud = Cloud(tmp_path, **provider)
    with pytest.raises(BadConfiguration) as caught:
        read_providers(cloud.file, cloud.programs)
    assert f"providers[0].{why}" in str(caught.value)


async def test_registry_gets_the_providers_credentials(tmp_path: Path) -> None:
    cloud, clock, metrics = Cloud(tmp_path), VirtualClock(), AgentMetrics()
    runtime = FakeRuntime(clock)
    config = KubeletConfig(
        node_name="n",
        node_ips=("192.0.2.1",),
        root_dir=tmp_path,
        containerd=ContainerdConfig(root=tmp_path, state=tmp_path, cni_conf_dir=tmp_path),
        credential_providers=cloud.file,
        credential_programs=cloud.programs,
    )
    images = Images(runtime, clock, Accounts(), config, metrics)
    await images.ensure(POD, f"{IMAGE}:1", "", lambda type_, reason, message: None)
    assert runtime.done("pull_image") == [(f"{IMAGE}:1", "ann")]
    reported = {family.name: family for family in metrics.families()}
    assert [labels for labels, _ in reported["kubelet_credential_provider_plugin_duration"].read()] == [
        {"plugin_name": "cloud"}
    ]


async def test_a_provider_that_hangs_is_killed_and_counted(tmp_path, monkeypatch, caplog) -> None:
    clock, metrics, cloud = VirtualClock(), AgentMetrics(), Cloud(tmp_path)
    document = json.loads(cloud.file.read_text())
    document["providers"].insert(0, PROVIDER | {"name": "other", "matchImages": ["other.test"]})
    cloud.file.write_text(json.dumps(document))
    (cloud.programs / "other").symlink_to("cloud")
    process = Mock(
        returncode=None, communicate=lambda _: asyncio.Event().wait(), kill=Mock(side_effect=ProcessLookupError)
    )
    monkeypatch.setattr(asyncio, "create_subprocess_exec", AsyncMock(return_value=process))
    asking = asyncio.ensure_future(cloud.providers(clock, metrics).places(POD, IMAGE))
    await clock.advance(credential_providers.LIMIT_S)
    assert (asking.result(), process.kill.call_count) == ([], 1) and "no response within" in caplog.text
    assert [name.partition("{")[2] for name in read_samples([metrics.provider_errors.family])] == ["plugin_name=cloud}"]
