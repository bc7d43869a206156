"""Finds the Kubernetes version and the feature gates of a component: on its command line, or else in its cluster."""

import logging
from collections.abc import Sequence

from kajitori.app.flags.features import GATES, VERSION
from kajitori.cluster.datadir.flags import Flags
from kajitori.cluster.datadir.record import ClusterRecord, Role
from kajitori.configuration.feature_gates import read_features, usable_features
from kajitori.configuration.section import BadConfiguration
from kajitori.kit.errors import CommandError
from kajitori.upstream.features import Features

log = logging.getLogger("kajitori.app")


def features_of(arguments: Sequence[str], record: ClusterRecord | None = None) -> Features:
    """`arguments` are texts `--name=value`. Raises CommandError."""
    flags, record = Flags(arguments), record or ClusterRecord()
    version = flags.text(VERSION) if flags.all(VERSION) else record.kubernetes_version
    try:
        if flags.all(GATES):
            return read_features(version, flags.list(GATES))
        features, problems = usable_features(version, Flags(record.controllers).list(GATES))
    except BadConfiguration as error:
        raise CommandError(str(error)) from error
    for problem in problems:
        log.warning("warning: ignoring the stored %s", problem)
    return features


def checked_version(given: str) -> str:
    """`MAJOR.MINOR`. Raises CommandError."""
    return features_of([f"--{VERSION}={given}"]).release


def checked_features(before: ClusterRecord | None, after: ClusterRecord) -> Features:
    """The features with which `up` starts a cluster that ran as `before`. Raises CommandError."""
    if before is not None:
        old, new = (features_of([f"--{VERSION}={each.kubernetes_version}"]) for each in (before, after))
        # A worker stores no objects, and must follow servers that were restored from a backup of an earlier version.
        if new.minor < old.minor and after.role is not Role.WORKER:
            raise CommandError(
                f"--{VERSION} {new.release}: this cluster runs {old.release}, and cannot be downgraded: keep that "
                "version, or create a new cluster"
            )
        if new.minor > old.minor + 1:
            raise CommandError(
                f"--{VERSION} {new.release}: this cluster runs {old.release}, and moves one minor version at a time: "
                f"first start it with {Features(old.minor + 1).release}"
            )
        if old == new and Flags(before.controllers).list(GATES) == Flags(after.controllers).list(GATES):
            return features_of((), after)
    return features_of(after.controllers, after)
