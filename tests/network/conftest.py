"""One real Envoy on loopback ports for the tests that send requests."""

from collections.abc import Iterator

import pytest

from tests.support.network.served import Served
from verify.differential.echo import echo_server
from verify.differential.envoy import local_envoy


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with echo_server() as first, echo_server() as second, local_envoy(tmp_path_factory.mktemp("envoy")) as envoy:
        yield Served(envoy, {"web": [first], "other": [second], "both": [first, second]})
