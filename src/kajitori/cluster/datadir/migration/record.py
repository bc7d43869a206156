"""Converts the record of an earlier release, and keeps today's usable after a rollback. Nothing here does any I/O."""

from collections.abc import Collection, Mapping
from typing import Any

_OF_ABSENT_FIELDS = {
    "kubernetes_version": "1.36",
    "backup_interval": 0,
    "mirror_pods": False,
    "accept_common_name": True,
}
"""How the releases without these fields behaved. Their clusters keep that, although today's defaults differ."""

PREVIOUS_DEFAULTS = {"backup_volumes": False, "backup_size": 1024}
"""Releases up to d729586a stored these for owners who had chosen none, so they count only if `_CHOSEN` names them."""
_CHOSEN = "chosen"


def migrate_record(stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields in today's form. An absent one has today's default."""
    fields = {**_OF_ABSENT_FIELDS, **stored}
    fields["had_backup_volumes"] = stored.get("backup_volumes") is True
    for name, value in PREVIOUS_DEFAULTS.items():
        if stored.get(name) == value and name not in stored.get(_CHOSEN, ()):
            del fields[name]
    return fields


def prepare_rollback(fields: Mapping[str, Any], chosen: Collection[str]) -> dict[str, Any]:
    """Return the fields to store. `chosen` names those of `PREVIOUS_DEFAULTS` that differ from today's defaults.

    The previous release gets its own defaults: with its fixed budget, today's would make its scheduled backups fail.
    """
    return {
        **fields,
        "backup_volumes": fields["backup_volumes"] and fields["had_backup_volumes"],
        "backup_size": fields["backup_size"] or PREVIOUS_DEFAULTS["backup_size"],
        _CHOSEN: chosen,
    }
