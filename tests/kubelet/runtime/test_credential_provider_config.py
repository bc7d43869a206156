"""A CredentialProviderConfig is validated as by upstream's kubelet, and a broken provider only yields no logins."""

import json
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.configuration.section import BadConfiguration
from kajitori.kit.clock import VirtualClock
from kajitori.kubelet.runtime.credential_provider_config import AccountToken, read_providers
from kajitori.kubelet.runtime.credential_providers import CredentialProviders
from tests.support.doubles import write_files

PROVIDER = {
    "name": "login",
    "matchImages": ["registry.example"],
    "defaultCacheDuration": "1m",
    "apiVersion": "credentialprovider.kubelet.k8s.io/v1",
}
TOKEN = {
    "serviceAccountTokenAudience": "registry",
    "cacheType": "Token",
    "requireServiceAccount": True,
    "requiredServiceAccountAnnotationKeys": ["a"],
    "optionalServiceAccountAnnotationKeys": ["b"],
}


def configure(directory, *changes, script=""):
    document = {
        "apiVersion": "kubelet.config.k8s.io/v1",
        "kind": "CredentialProviderConfig",
        "providers": [PROVIDER | each for each in changes],
    }
    write_files(directory, {"config": json.dumps(document), "login": f"#!/bin/sh\n{script}"})
    (directory / "login").chmod(0o755)
    return directory / "config", directory


def test_every_field_is_read(tmp_path):
    assert read_providers(tmp_path / "config", tmp_path) == ()
    (found,) = read_providers(
        *configure(tmp_path, {"args": ["get"], "env": [{"name": "A", "value": "1"}], "tokenAttributes": TOKEN})
    )
    assert (found.cached_s, found.arguments, found.variables) == (60, ("get",), {"A": "1"})
    assert found.token == AccountToken("registry", True, ("a",), ("b",), "Token")


@pytest.mark.parametrize(
    ("providers", "message"),
    [
        ([], "providers: required"),
        ([{}, {}], "name: .*duplicate"),
        *(([{"name": name}], "name: .*name of a program") for name in (".", "..", "a b", "./login")),
        ([{"env": [{"value": "1"}]}], "name"),
        ([{"env": [{"name": "A", "from": "1"}]}], "from"),
        ([{"apiVersion": PROVIDER["apiVersion"] + "beta1", "tokenAttributes": TOKEN}], "tokenAttributes: needs"),
        *(
            ([{"tokenAttributes": {key: value for key, value in TOKEN.items() if key != missing}}], f"{missing}:")
            for missing in list(TOKEN)[:3]
        ),
        ([{"tokenAttributes": TOKEN | {"requireServiceAccount": False}}], "to be true"),
        ([{"tokenAttributes": TOKEN | {"optionalServiceAccountAnnotationKeys": ["a"]}}], "a: cannot be both"),
    ],
)
def test_mistakes_are_rejected(tmp_path, providers, message):
    with pytest.raises(BadConfiguration, match=message):
        read_providers(*configure(tmp_path, *providers))


@pytest.mark.parametrize(
    ("changes", "output", "account", "warning"),
    [
        ({"name": "missing"}, "", None, "are not used"),
        ({}, "hunter2", None, "not a CredentialProviderResponse"),
        ({}, '{"auth": "hunter2"}', None, "not a CredentialProviderResponse"),
        ({"tokenAttributes": TOKEN}, "", None, '"app" not found'),
        ({"tokenAttributes": TOKEN}, "", {"metadata": {}}, ""),
    ],
)
async def test_a_provider_that_cannot_be_used_is_skipped_without_logging_its_output(
    tmp_path, caplog, changes, output, account, warning
):
    objects = Mock(get=AsyncMock(return_value=account))
    providers = CredentialProviders(VirtualClock(), objects, *configure(tmp_path, changes, script=f"echo '{output}'"))
    pod = {"metadata": {"uid": "1", "namespace": "shop"}, "spec": {"serviceAccountName": "app"}}
    assert await providers.places(pod, "registry.example/app") == []
    assert warning in caplog.text
    assert "hunter2" not in caplog.text
    objects.token.assert_not_called()
