"""nginx variables in annotation values.

A template is the text with each variable written as `${name}`. `lua/location.lua` expands it for each request; the
variables that describe the rule are replaced here.
"""

import re
from collections.abc import Mapping

_VARIABLE = re.compile(r"\$(?:\{(\w+)\}|([1-9])|(\w*))", re.ASCII)
_WRITTEN = re.compile(r"\$\{(\w+)\}")
_GROUP = re.compile(r"\$\{[1-9]\}")
_SYNONYMS = {
    "best_http_host": "http_host",
    "pass_access_scheme": "scheme",
    "pass_port": "server_port",
    "query_string": "args",
    "document_uri": "uri",
    "request_id": "req_id",
    "binary_remote_addr": "remote_addr",
    "the_real_ip": "remote_addr",
    "proxy_add_x_forwarded_for": "remote_addr",
}
OF_REQUEST = (
    *("scheme", "host", "http_host", "server_port", "request_method", "request_uri", "escaped_request_uri", "uri"),
    *("args", "is_args", "remote_addr", "req_id", "ssl_client_s_dn", "ssl_client_i_dn", "ssl_client_verify"),
    "ssl_client_escaped_cert",
)
OF_RULE = ("namespace", "ingress_name", "service_name", "service_port", "location_path", "server_name")
_FAMILIES = ("http_", "cookie_", "arg_")


def template(text: str) -> str:
    """Raises ValueError for a variable that is not supported."""

    def written(found: re.Match[str]) -> str:
        name = (found[1] or found[2] or found[3]).lower()
        name = _SYNONYMS.get(name, name)
        if name in OF_REQUEST or name in OF_RULE or name.startswith(_FAMILIES) or _GROUP.fullmatch(f"${{{name}}}"):
            return f"${{{name}}}"
        raise ValueError(f"has the variable {found[0]}, which is not supported")

    return _VARIABLE.sub(written, text)


def literal(text: str) -> str:
    """The template that expands to exactly this text."""
    return text.replace("$", "${dollar}")


def filled(text: str, values: Mapping[str, str]) -> str:
    """A template in which these variables are replaced by their values."""
    return _WRITTEN.sub(lambda found: literal(values[found[1]]) if found[1] in values else found[0], text)


def is_constant(text: str) -> bool:
    return "${" not in text


def uses_groups(text: str) -> bool:
    return _GROUP.search(text) is not None
