"""Other programs import from these old paths, although the modules have moved."""

import importlib

import pytest


@pytest.mark.parametrize(
    ("path", "name"),
    [
        ("kajitori.api.validation.formats", "label_errors"),
        ("kajitori.api.validation.object_meta", "validate_labels"),
        ("kajitori.api.validation.shown_schemas", "shown_schema"),
        ("kajitori.api.service_addresses", "CLUSTER_FAMILIES"),
        ("kajitori.api.deletions", "SHOWS_DELETED"),
        ("kajitori.network.dns.customs_sources", "read_customs"),
    ],
)
def test_old_module_paths_can_be_imported(path, name):
    assert hasattr(importlib.import_module(path), name)
