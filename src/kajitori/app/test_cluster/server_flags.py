"""Checks the API server flags that tests give, in upstream's spelling, and says which of them are not implemented."""

from collections.abc import Mapping, Sequence

from kajitori.app.flags.apiserver import APISERVER
from kajitori.app.flags.features import GATES, VERSION
from kajitori.app.settings.features import features_of
from kajitori.kit.errors import CommandError

OF_WHOLE_CLUSTERS = (GATES, VERSION)
"""Options of `up` that a server for tests takes as its own flags."""
NOT_IN_TEST_CLUSTERS = {
    "etcd-": "a test cluster keeps its objects in memory",
    "encryption-": "a test cluster keeps its objects in memory",
    "tls-": "a test cluster has its own certificates",
    "client-ca-file": "a test cluster has its own certificates",
    "requestheader-client-ca-file": "a test cluster has its own certificates",
    "service-cluster-ip-range": "a test cluster has the default range",
    "shutdown-": "a test cluster stops immediately",
}
"""Prefixes of the API server's options that are rejected, with the reasons. All others are implemented."""


def flags_of(arguments: Sequence[str]) -> dict[str, list[str]]:
    """Flags with their values: `--name=value`, `--name value`, or `--name`, which means true. Raises CommandError."""
    found: dict[str, list[str]] = {}
    open_flag = ""
    for argument in arguments:
        if argument.startswith("-"):
            name, equals, value = argument.lstrip("-").partition("=")
            found.setdefault(name, []).append(value if equals else "true")
            open_flag = "" if equals else name
        elif open_flag:
            found[open_flag][-1], open_flag = argument, ""
        else:
            raise CommandError(f"{argument}: not a flag; write --name=value")
    return found


def checked(flags: Mapping[str, Sequence[str]]) -> tuple[tuple[str, ...], list[str]]:
    """The implemented flags as `kajitori apiserver` passes them on, and the names of all others. Raises CommandError
    for an invalid value."""
    known = {option.name for option in APISERVER.options}
    given = [f"--{name}={value}" for name in flags if name in known for value in flags[name]]
    passed_on = [f"--{name}={value}" for name in OF_WHOLE_CLUSTERS for value in flags.get(name, ())]
    features_of(passed_on)
    return (*APISERVER.parse(given), *passed_on), sorted(flags.keys() - known - set(OF_WHOLE_CLUSTERS))


def for_test_cluster(arguments: Sequence[str]) -> tuple[str, ...]:
    """Arguments such as `--enable-admission-plugins=NAME`, whose dashes are optional. Raises CommandError."""
    flags = flags_of([f"--{argument.lstrip('-')}" for argument in arguments])
    found, unknown = checked(flags)
    if unknown:
        raise CommandError(f"--{unknown[0]}: the API server has no such option; see `kajitori apiserver --help`")
    for name in flags:
        for prefix, why in NOT_IN_TEST_CLUSTERS.items():
            if name.startswith(prefix):
                raise CommandError(f"--{name}: {why}; use `kajitori up --nodes 0 --simulated-nodes 1` for this option")
    return found
