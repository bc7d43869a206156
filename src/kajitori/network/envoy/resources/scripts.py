"""The Lua scripts in `lua/`, and how a route switches them on.

A script is part of the route configuration and not of a listener, where each certificate would get interpreters of its
own. That enables it for every route, so each virtual host disables it, and the routes that need it enable it again.
"""

from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

Resource = dict[str, Any]

PATHS, LOCATION = SCRIPTS = ("paths", "location")
"""The names of the filters, which are also those of their files and of their metadata in a route."""
STATE = "kajitori"
"""The namespace of a request's dynamic metadata."""
_LUA = "type.googleapis.com/envoy.extensions.filters.http.lua.v3."
_SWITCH = "type.googleapis.com/envoy.config.route.v3.FilterConfig"
ENABLED: Resource = {"@type": _SWITCH, "config": {}}
DISABLED: Resource = {"@type": _SWITCH, "disabled": True}


def script_filter(name: str) -> Resource:
    return {"name": name, "disabled": True, "typed_config": {"@type": f"{_LUA}Lua", "clear_route_cache": False}}


def instruct(route: Resource, part: str, **instructions: Any) -> None:
    """Enable `location.lua` for a route, with more instructions for its `request` or its `response`."""
    metadata = route.setdefault("metadata", {}).setdefault("filter_metadata", {})
    metadata.setdefault(LOCATION, {}).setdefault(part, {}).update(instructions)
    route.setdefault("typed_per_filter_config", {})[LOCATION] = ENABLED


def sources(names: Iterable[str] = SCRIPTS) -> Resource:
    """The `typed_per_filter_config` of a route configuration. All configurations share the interpreters of a script."""
    return {
        name: {"@type": f"{_LUA}LuaPerRoute", "source_code": {"inline_string": _text(name)}, "shared_vm_id": name}
        for name in names
    }


@cache
def _text(name: str) -> str:
    """Each script begins with the functions in `common.lua`."""
    return "\n".join((Path(__file__).parent / "lua" / f"{part}.lua").read_text() for part in ("common", name))
