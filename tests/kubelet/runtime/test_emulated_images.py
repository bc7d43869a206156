"""An image index that has only another architecture."""

import hashlib
import json
from unittest.mock import AsyncMock, Mock

import pytest

from kajitori.kubelet.runtime import emulated_images
from kajitori.kubelet.runtime.cri_runtime import CriRuntime
from kajitori.kubelet.runtime.emulated_images import NO_VARIANT, EmulatedImages, find_emulated_variant
from kajitori.kubelet.runtime.interface import RuntimeFailure
from tests.support.doubles import stub

PLATFORMS = {"attestation": ("unknown", "unknown"), "windows": ("windows", "amd64"), "wanted": ("linux", "amd64")}
ENTRIES = [{"digest": name, "platform": {"os": os, "architecture": cpu}} for name, (os, cpu) in PLATFORMS.items()]
INDEX = json.dumps({"manifests": ENTRIES}).encode()
DIGEST = f"sha256:{hashlib.sha256(INDEX).hexdigest()}"


@pytest.fixture
def ctr(monkeypatch):
    stub(monkeypatch, emulated_images, "host_architecture", "arm64")
    stub(monkeypatch, emulated_images, "_can_execute", True)
    return stub(monkeypatch, emulated_images, "_run_ctr", INDEX)


def test_a_pinned_index_must_have_its_digest(ctr):
    assert find_emulated_variant(Mock(), f"r.test/a:1@{DIGEST}") == (f"r.test/a@{DIGEST}", "r.test/a@wanted")
    ctr.return_value += b" "
    assert find_emulated_variant(Mock(), f"r.test/a:1@{DIGEST}") is None


@pytest.mark.parametrize(
    "response", [b"<html>", b"[]", b'{"manifests": [1]}', b'{"manifests": []}', RuntimeFailure("401")]
)
def test_an_unusable_index_has_no_variant(ctr, response):
    ctr.side_effect = [response]
    assert find_emulated_variant(Mock(), "r.test/a:1") is None


@pytest.mark.parametrize("has_emulator", [True, False])
async def test_the_variant_is_pulled_and_named_only_with_an_emulator(ctr, has_emulator):
    emulated_images._can_execute.return_value = has_emulator
    runtime = CriRuntime("/absent", emulated=EmulatedImages(Mock(), AsyncMock()))
    runtime._pull = AsyncMock(side_effect=[RuntimeFailure(NO_VARIANT), "new"])
    runtime.image = AsyncMock(side_effect=[None, Mock(id="old"), Mock(id="new")])
    if has_emulator:
        await runtime.pull_image("r.test/a:1")
        assert ctr.call_args.args[1:] == ("images", "tag", "--force", "r.test/a@wanted", "r.test/a:1")
        assert runtime.image.call_count == 3
    else:
        with pytest.raises(RuntimeFailure, match=NO_VARIANT):
            await runtime.pull_image("r.test/a:1")
        ctr.assert_not_called()
