"""The devices that a DeviceTaintRule selects."""

from collections.abc import Iterable

from kajitori.api.meta import Object


def selects_pool(rule: Object, driver: str, pool: str) -> bool:
    """A rule without a selector selects nothing, and one with an empty selector everything."""
    selector = rule["spec"].get("deviceSelector")
    return selector is not None and selector.get("driver", driver) == driver and selector.get("pool", pool) == pool


def selects_device(rule: Object, driver: str, pool: str, device: str) -> bool:
    return selects_pool(rule, driver, pool) and rule["spec"]["deviceSelector"].get("device", device) == device


def with_rules(resource_slice: Object, rules: Iterable[Object]) -> Object:
    """The slice with the taints of the rules on its devices."""
    spec = resource_slice["spec"]
    driver, pool = spec["driver"], spec["pool"]["name"]
    if not (rules := [rule for rule in rules if selects_pool(rule, driver, pool)]):
        return resource_slice
    devices = []
    for device in spec.get("devices") or ():
        added = [rule["spec"]["taint"] for rule in rules if selects_device(rule, driver, pool, device["name"])]
        devices.append({**device, "taints": [*(device.get("taints") or ()), *added]})
    return {**resource_slice, "spec": {**spec, "devices": devices}}
