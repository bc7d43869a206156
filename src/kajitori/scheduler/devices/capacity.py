"""How much of a device's capacities a request consumes (KEP-5075)."""

from collections.abc import Mapping

from kajitori.api.meta import Object
from kajitori.api.values.quantity import Quantity, from_value, parse, value


def consumption(requested: Mapping[str, str], capacities: Mapping[str, Object]) -> dict[str, Quantity] | None:
    """The amount of every capacity, rounded up by its request policy. None if the device lacks a requested capacity,
    or its policy allows no such amount."""
    if not requested.keys() <= capacities.keys():
        return None
    amounts = {}
    for name, capacity in capacities.items():
        policy = capacity.get("requestPolicy") or {}
        amount = _rounded(requested[name], policy) if name in requested else policy.get("default", capacity["value"])
        if amount is None:
            return None
        amounts[name] = parse(amount)
    return amounts


def _rounded(amount: str, policy: Object) -> str | None:
    if valid := policy.get("validValues"):
        return next((each for each in valid if parse(each).nanos >= parse(amount).nanos), None)
    limits = policy.get("validRange")
    if not limits:
        return amount
    if parse(amount).nanos < parse(limits["min"]).nanos:
        amount = limits["min"]
    elif step := value(limits.get("step", 0)):
        amount = from_value(value(amount) + (value(limits["min"]) - value(amount)) % step, "binary")
    return None if "max" in limits and parse(amount).nanos > parse(limits["max"]).nanos else amount
