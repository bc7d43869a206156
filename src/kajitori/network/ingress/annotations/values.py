"""The values of annotations. Each reader raises ValueError with the end of a sentence that begins with the value."""

import re
from collections.abc import Callable
from ipaddress import ip_network
from urllib.parse import urlsplit

from kajitori.network.envoy.resources.patterns import fault_in
from kajitori.network.envoy.resources.variables import filled, is_constant, template

_BYTES_MAX = 1 << 62
_UNITS = {"b": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
_HEADER_NAME = re.compile(r"[A-Za-z0-9_-]+")
_FRAMING = ("host", "content-length", "transfer-encoding", "connection", "upgrade", "te")
_ORIGIN = re.compile(r"[a-z][a-z0-9+.-]*://((\*\.)?[a-z0-9.-]+|\[[0-9a-f:]+\])(:\d+)?|\*|null", re.IGNORECASE)
_OWN_HOST = ("${host}", "${http_host}", "${server_name}")
_HOST = re.compile(r"(\*\.)?[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*")


def one_of(*words: str) -> Callable[[str], str]:
    *others, last = words
    fault = f"is not one of {', '.join(others)} or {last}"
    if len(words) < 3:
        fault = f"is neither {others[0]} nor {last}" if others else f"is not {last}"

    def read(text: str) -> str:
        if text not in words:
            raise ValueError(fault)
        return text

    return read


same_site = one_of("Strict", "Lax", "None")
affinity = one_of("cookie")
canary_behavior = one_of("sticky", "legacy")
secret_type = one_of("auth-file", "auth-map")
auth_type = one_of("basic")
satisfy = one_of("all", "any")
_verify_client = one_of("on", "off", "optional", "optional_no_ca")
method = one_of("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE")
_on_off = one_of("on", "off")
_code = one_of("301", "302", "303", "307", "308")
_scheme = one_of("HTTP", "HTTPS", "GRPC", "GRPCS")


def redirect_code(text: str) -> int:
    return int(_code(text))


def protocol(text: str) -> str:
    return _scheme(text.upper())


def flag(text: str) -> bool:
    """Accepts the same values as Go's strconv.ParseBool."""
    if text in ("1", "t", "T", "TRUE", "true", "True"):
        return True
    if text in ("0", "f", "F", "FALSE", "false", "False"):
        return False
    raise ValueError("is neither true nor false")


def is_on(text: str) -> bool:
    return not is_off(text) and _on_off(text) == "on"


def verify_client(text: str) -> str:
    return "off" if is_off(text) else _verify_client(text)


def is_off(text: str) -> bool:
    """Whether a value switches its annotation off, in any controller's spelling."""
    return text.strip().lower() in ("", "false", "off", "none")


def seconds(text: str) -> int:
    if not text.isdecimal() or len(text) > 9:
        raise ValueError("is not a number of seconds")
    return int(text)


def number(text: str) -> int:
    if not text.isdecimal() or len(text) > 9:
        raise ValueError("is not an integer of at most nine digits")
    return int(text)


def pattern(text: str) -> str:
    if fault := fault_in(text):
        raise ValueError(f"cannot be used: {fault}")
    return text


def size(text: str) -> int:
    """Reads sizes like nginx's client_max_body_size: 8m, 512k, 1024."""
    unit = _UNITS.get(text[-1].lower(), 1)
    digits = text[:-1] if text[-1].lower() in _UNITS else text
    if not digits.isdecimal() or len(digits) > 12:
        raise ValueError("is not a size such as 8m")
    return min(int(digits) * unit, _BYTES_MAX)


def header(text: str) -> str:
    if not text.isprintable() or not text.isascii():
        raise ValueError("is not a valid header value")
    return text


def text(value: str) -> str:
    """The template for a header's value."""
    return template(header(value))


def header_name(text: str) -> str:
    if not _HEADER_NAME.fullmatch(text) or text.lower() in _FRAMING:
        raise ValueError(f"names the header {text!r}, which cannot be set")
    return text.lower()


def header_names(text: str) -> tuple[str, ...]:
    return tuple(header_name(part.strip()) for part in text.split(",") if part.strip())


def word(value: str) -> str:
    """The template for a text without spaces."""
    if " " in value:
        raise ValueError("contains a space")
    return text(value)


def prefix(value: str) -> str:
    """The template for the first argument of nginx's proxy_redirect and its relatives; "" for none."""
    if value.startswith("~"):
        raise ValueError("is a regular expression; only plain text is supported")
    return "" if value in ("off", "default") else word(value)


def replacement(value: str) -> tuple[str, ...]:
    """The templates for an old and a new text; empty for none."""
    if value == "off":
        return ()
    if len(parts := value.split()) != 2:
        raise ValueError("is not an old and a new value, separated by a space")
    return prefix(parts[0]), word(parts[1])


def token(text: str) -> str:
    if not all(c.isascii() and (c.isalnum() or c in "-_.!#$&'*+^`|~") for c in text):
        raise ValueError("is not a valid cookie name")
    return text


def path(text: str) -> str:
    if not text.startswith("/") or " " in text:
        raise ValueError("does not begin with /")
    return header(text)


def url(text: str) -> str:
    """The template for the target of a redirect."""
    found = word(text)
    if not found.startswith(("http://", "https://", "${scheme}://", "/")):
        raise ValueError("is not a URL or an absolute path")
    return found


def rewrite_target(text: str) -> str:
    found = word(text)
    if not found.startswith(("http://", "https://", "/", "${")):
        raise ValueError("is not a URL or an absolute path")
    return found


def auth_url(text: str) -> tuple[str, str, int, str]:
    """Scheme, host, port and the template for the path. The host is "" for the host of the request."""
    scheme, _, rest = url(text).partition("://")
    authority, path = re.split(r"(?=[/?]|\$\{(?:request_)?uri\})|$", rest, maxsplit=1)
    path = path if path.startswith(("/", "$")) else f"/{path}"
    if authority in _OWN_HOST:
        return ("http" if scheme == "http" else "https"), "", 0, path
    if scheme not in ("http", "https") or not is_constant(filled(authority, {"namespace": ""})):
        raise ValueError("needs the scheme http or https, and a host that is constant or $host")
    try:
        parts = urlsplit(f"//{authority}")
        host, port = parts.hostname, parts.port
    except ValueError as wrong:
        raise ValueError(f"has an invalid host or port ({wrong})") from None
    if not host or "@" in authority or port == 0:
        raise ValueError("needs a host, without a user or password")
    return scheme, host, port or (443 if scheme == "https" else 80), path


def ranges(text: str) -> tuple[str, ...]:
    try:
        found = tuple(str(ip_network(part.strip(), strict=False)) for part in text.split(",") if part.strip())
    except ValueError:
        found = ()
    if not found:
        raise ValueError("is not a list of CIDR ranges")
    return found


def is_origin(text: str) -> bool:
    return len(text) <= 300 and text.isascii() and _ORIGIN.fullmatch(text) is not None


def host(text: str) -> str:
    if len(text) > 253 or not _HOST.fullmatch(text.lower()):
        raise ValueError("is not a host name")
    return text.lower()


def hosts(text: str) -> tuple[str, ...]:
    try:
        return tuple(host(part.strip()) for part in text.split(",") if part.strip())
    except ValueError:
        raise ValueError("is not a list of host names") from None


def local_name(namespace: str, text: str) -> str:
    """The name of a Secret or ConfigMap. Another namespace is rejected, because the author of an Ingress may not have
    access to it."""
    where, _, name = text.rpartition("/")
    if where not in ("", namespace):
        raise ValueError("names another namespace")
    if len(name) > 253 or name.startswith("*") or not _HOST.fullmatch(name):
        raise ValueError("is not the name of an object")
    return name
