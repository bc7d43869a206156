"""Errors of an object's name, in upstream's wording. A kind's declaration picks the rule: `Writes.name_errors`."""

from collections.abc import Callable
from ipaddress import ip_address

from kajitori.api import formats
from kajitori.api.formats import Format
from kajitori.api.resource import Resource


def _rule(form: Format) -> Callable[[str, bool], list[str]]:
    def errors(name: str, prefix: bool) -> list[str]:
        # The suffix that the server adds to a generateName begins with an alphanumeric character.
        return list(form(name[:-1] + "a" if prefix and name.endswith("-") else name))

    return errors


def address_errors(name: str, prefix: bool) -> list[str]:
    """The name is an IP address."""
    try:
        ip_address(name)
    except ValueError:
        return ["must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"]
    return []


subdomain_errors, label_errors = _rule(formats.subdomain_errors), _rule(formats.label_errors)
service_errors = _rule(formats.service_name_errors)
declared_subdomain_errors = _rule(formats.by_pattern(formats.SUBDOMAIN, formats.SUBDOMAIN_RULE, 253, "bytes"))
"""The same rule in other words: upstream generates it from the declarations of some kinds."""


def name_errors(resource: Resource, name: str, *, prefix: bool = False) -> list[str]:
    """`prefix`: this is a generateName."""
    return (resource.writes.name_errors or subdomain_errors)(name, prefix)
