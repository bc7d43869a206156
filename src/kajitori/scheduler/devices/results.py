"""Turns the allocator's picks into a claim's `status.allocation`."""

from collections.abc import Callable, Iterator, Sequence

from kajitori.api.meta import Object, name_of, spec_of
from kajitori.scheduler.devices.allocator import Pick
from kajitori.scheduler.devices.requests import device_spec, names_option
from kajitori.upstream.features import is_at_least


def allocation_result(claim: Object, picks: Sequence[Pick], node: str, new_share_id: Callable[[], str]) -> Object:
    devices = {
        "results": [_device_result(pick, new_share_id) for pick in picks],
        "config": [_shortened(each, picks) for each in (*_class_config(picks), *_claim_config(claim, picks))],
    }
    return {"devices": _without_empty(devices)} | _without_empty({"nodeSelector": _node_selector(picks, node)})


def _device_result(pick: Pick, new_share_id: Callable[[], str]) -> Object:
    (driver, pool), name = pick.device.id
    return _without_empty(
        {
            "request": pick.option.name,
            "driver": driver,
            "pool": pool,
            "device": name,
            "adminAccess": pick.option.is_admin,
            "tolerations": pick.option.spec.get("tolerations"),
            "bindingConditions": pick.device.document.get("bindingConditions"),
            "bindingFailureConditions": pick.device.document.get("bindingFailureConditions"),
            "shareID": pick.device.is_shareable and new_share_id(),
            "consumedCapacity": {capacity: str(amount) for capacity, amount in pick.consumed.items()},
        }
    )


def _shortened(config: Object, picks: Sequence[Pick]) -> Object:
    """Since 1.37, a configuration for all requests names none."""
    if is_at_least(37) and all(names_option(config.get("requests"), pick.option.name) for pick in picks):
        return {key: value for key, value in config.items() if key != "requests"}
    return config


def _class_config(picks: Sequence[Pick]) -> Iterator[Object]:
    """The configuration of each class appears once, for all requests that use the class."""
    options = list(dict.fromkeys(pick.option for pick in picks))
    for name, device_class in {name_of(option.device_class): option.device_class for option in options}.items():
        requests = [option.name for option in options if name_of(option.device_class) == name]
        for config in spec_of(device_class).get("config") or ():
            yield {"source": "FromClass", "requests": requests, **config}


def _claim_config(claim: Object, picks: Sequence[Pick]) -> Iterator[Object]:
    """Configuration for subrequests that were not chosen is left out."""
    for config in device_spec(claim).get("config") or ():
        names = config.get("requests")
        if not names or any(names_option(names, pick.option.name) for pick in picks):
            yield {"source": "FromClaim", **config}


def _node_selector(picks: Sequence[Pick], node: str) -> Object | None:
    """The nodes that can reach all picked devices; None for all nodes."""
    term: dict[str, list[Object]] = {"matchExpressions": [], "matchFields": []}
    for device in (pick.device for pick in picks):
        if device.placement.get("nodeName") or device.document.get("bindsToNode"):
            only = {"key": "metadata.name", "operator": "In", "values": [node]}
            return {"nodeSelectorTerms": [{"matchFields": [only]}]}
        # Validation allows exactly one term.
        for own in (device.placement.get("nodeSelector") or {}).get("nodeSelectorTerms") or ():
            for field, requirements in term.items():
                requirements += [each for each in own.get(field) or () if each not in requirements]
    return {"nodeSelectorTerms": [_without_empty(term)]} if any(term.values()) else None


def _without_empty(fields: Object) -> Object:
    return {name: value for name, value in fields.items() if value}
