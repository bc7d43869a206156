"""Shapes of the filters of HTTP and gRPC routes."""

from kajitori.api.gateway.references import BACKEND, HEADER_NAME, HOST, LOCAL_REFERENCE, PORT
from kajitori.api.meta import Object
from kajitori.api.shapes import Rule, choice, listing, number, struct, text

_HEADERS = listing(struct("name value", name=HEADER_NAME, value=text(4096)), 16, keys=("name",))
_HEADER_CHANGES = struct(set=_HEADERS, add=_HEADERS, remove=listing(text(), 16, is_set=True))
_MIRROR = struct(
    "backendRef",
    ("!has(self.percent) || !has(self.fraction)", "only one of percent and fraction may be specified"),
    backendRef=BACKEND,
    percent=number(0, 100),
    fraction=struct(
        "numerator",
        ("self.numerator <= self.denominator", "numerator must not be greater than denominator"),
        numerator=number(0),
        denominator=number(1, default=100),
    ),
)


def _belongs(field: str, kind: str) -> Rule:
    return f"has(self.{field}) == (self.type == '{kind}')", f"{field} must be specified if and only if type is {kind}"


_PATH_CHANGE = struct(
    "type",
    _belongs("replaceFullPath", "ReplaceFullPath"),
    _belongs("replacePrefixMatch", "ReplacePrefixMatch"),
    type=choice("ReplaceFullPath", "ReplacePrefixMatch"),
    replaceFullPath=text(1024, least=0),
    replacePrefixMatch=text(1024, least=0),
)
_REDIRECT = struct(
    scheme=choice("http", "https"),
    hostname=HOST,
    path=_PATH_CHANGE,
    port=PORT,
    statusCode={"type": "integer", "enum": [301, 302, 303, 307, 308], "default": 302},
)
_ORIGIN = text(253, r"(^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)")
METHODS = ("GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH")
_ALONE: Rule = ("!('*' in self) || self.size() == 1", "the wildcard * cannot be combined with other values")
_CORS = struct(
    allowOrigins=listing(_ORIGIN, 64, _ALONE, is_set=True),
    allowMethods=listing(choice(*METHODS, "*"), 9, _ALONE, is_set=True),
    allowHeaders=listing(HEADER_NAME, 64, _ALONE, is_set=True),
    exposeHeaders=listing(HEADER_NAME, 64, is_set=True),
    allowCredentials={"type": "boolean"},
    maxAge=number(1, default=5),
)
_SHAPES = {
    "RequestHeaderModifier": ("requestHeaderModifier", _HEADER_CHANGES),
    "ResponseHeaderModifier": ("responseHeaderModifier", _HEADER_CHANGES),
    "RequestMirror": ("requestMirror", _MIRROR),
    "RequestRedirect": ("requestRedirect", _REDIRECT),
    "URLRewrite": ("urlRewrite", struct(hostname=HOST, path=_PATH_CHANGE)),
    "ExtensionRef": ("extensionRef", struct("group kind name", **LOCAL_REFERENCE)),
    "CORS": ("cors", _CORS),
}
_REPEATABLE = ("RequestMirror", "ExtensionRef")


def _filters(*kinds: str) -> Object:
    once = [
        (f"self.filter(f, f.type == '{kind}').size() <= 1", f"there may be only one filter of type {kind}")
        for kind in kinds
        if kind not in _REPEATABLE
    ]
    if "URLRewrite" in kinds:
        both = "self.exists(f, f.type == 'RequestRedirect') && self.exists(f, f.type == 'URLRewrite')"
        once.append((f"!({both})", "RequestRedirect and URLRewrite are mutually exclusive"))
    rules = [_belongs(_SHAPES[kind][0], kind) for kind in kinds]
    fields = dict(_SHAPES[kind] for kind in kinds)
    return listing(struct("type", *rules, type=choice(*kinds), **fields), 16, *once)


HTTP_FILTERS = _filters(*_SHAPES)
GRPC_FILTERS = _filters("RequestHeaderModifier", "ResponseHeaderModifier", "RequestMirror", "ExtensionRef")
