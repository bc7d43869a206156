"""The commands about the cluster itself: `kubectl api-resources`, `api-versions`, `version` and `explain`."""

import re
from collections.abc import Iterator
from operator import attrgetter

from kajitori.api.meta import Object
from kajitori.api.resource import Resource
from kajitori.api.values.go_text import go_text
from kajitori.kit.translations import Message
from kajitori.learn.shell.kubectl.command import Kubectl
from kajitori.learn.shell.kubectl.errors import BareError, Error
from kajitori.learn.shell.kubectl.get import SEE_RESOURCES
from kajitori.learn.shell.kubectl.tabs import Columns
from kajitori.upstream import release

_ENUM_MAX = 4


async def api_resources(k: Kubectl) -> None:
    flags = k.flags
    if (output := flags.text("output")) not in ("", "name", "wide"):
        raise Error(Message(t"-o {output} is not available here: use name or wide"))
    if (order := {"": "group", "name": "plural", "kind": "kind"}.get(flags.text("sort-by"))) is None:
        raise Error("--sort-by accepts only name or kind")
    kinds: dict[str, Resource] = {}
    for each in await k.kinds(fresh=True):
        is_in_scope = each.namespaced == flags.is_on("namespaced", default=each.namespaced)
        has_all = set(each.verbs) >= set(flags.listed("verbs")) and set(each.categories) >= set(
            flags.listed("categories")
        )
        if each.verbs and is_in_scope and has_all and each.group == flags.text("api-group", each.group):
            kinds.setdefault(each.qualified_name, each)
    ordered = sorted(kinds.values(), key=attrgetter(order, "plural"))
    if output == "name":
        k.call.out("".join(f"{each.qualified_name}\n" for each in ordered))
        return
    rows = (
        []
        if flags.is_on("no-headers")
        else [["NAME", "SHORTNAMES", "APIVERSION", "NAMESPACED", "KIND", "VERBS", "CATEGORIES"]]
    )
    for each in ordered:
        row = [each.plural, ",".join(each.short_names), each.api_version, go_text(each.namespaced), each.kind]
        rows.append([*row, ",".join(sorted(each.verbs)), ",".join(each.categories)])
    k.call.out(Columns().text(row if output else row[:5] for row in rows))


async def api_versions(k: Kubectl) -> None:
    k.say("\n".join(sorted({each.api_version for each in await k.kinds(fresh=True)})))


async def version(k: Kubectl) -> None:
    if k.flags.text("output") not in ("", "yaml", "json"):
        raise Error("--output must be 'yaml' or 'json'")
    server = {} if k.flags.is_on("client") else {"serverVersion": await k.read("/version")}
    if k.printer:
        k.call.out(k.printer({"clientVersion": {"gitVersion": release.GIT_VERSION}, **server}))
        return
    k.say(f"Client Version: {release.GIT_VERSION} (Kajitori's subset of kubectl)")
    if server:
        k.say(f"Server Version: {server['serverVersion']['gitVersion']}")


async def completion(k: Kubectl) -> None:
    k.say(k.call.context.translate(Message("# The Tab key already completes commands here.")))


async def explain(k: Kubectl) -> None:
    if not k.flags.words:
        raise Error(f"You must specify the type of resource to explain. {SEE_RESOURCES}\n")
    if k.flags.words[1:]:
        raise Error("We accept only this format: explain RESOURCE\n")
    word, *path = k.flags.words[0].removesuffix(".").split(".")
    kind = await k.kind(word, BareError)
    if "api-version" in k.flags:
        if not (versioned := await k.kind_of({"kind": kind.kind, "apiVersion": k.flags.text("api-version")})):
            raise Error(f'couldn\'t find resource for "{k.flags.text("api-version")}, Resource={kind.plural}"')
        kind = versioned
    schemas = _Schemas(await _schemas(k, kind), recursive=k.flags.is_on("recursive"))
    wanted = {"group": kind.group, "version": kind.version, "kind": kind.kind}
    roots = [each for each in schemas.named.values() if wanted in each.get("x-kubernetes-group-version-kind", ())]
    if not roots:
        raise Error(f"GVR ({kind.group}/{kind.version}, Resource={kind.plural}) not found in OpenAPI schema")
    k.say(f"GROUP:      {kind.group}\n" * bool(kind.group) + f"KIND:       {kind.kind}\nVERSION:    {kind.version}\n")
    k.say("".join(schemas.explained(roots[0], path)))


async def _schemas(k: Kubectl, kind: Resource) -> Object:
    """Those of a built-in group do not change, and take long to read."""
    path, cache = f"/openapi/v3{kind.path().rpartition('/')[0]}", k.call.context.cache
    schemas: Object = cache.get(path) or (await k.read(path))["components"]["schemas"]
    if "." not in kind.group:
        cache[path] = schemas
    return schemas


class _Schemas:
    def __init__(self, named: Object, *, recursive: bool) -> None:
        self.named, self._recursive = named, recursive

    def _layers(self, schema: Object) -> Iterator[Object]:
        """A schema and those that it refers to, down to the type of its elements."""
        schema = self.named.get(schema.get("$ref", "").rpartition("/")[2], schema)
        yield schema
        for inner in (*schema.get("allOf", ()), schema.get("items"), schema.get("additionalProperties")):
            if isinstance(inner, dict):
                yield from self._layers(inner)

    def explained(self, schema: Object, path: list[str]) -> Iterator[str]:
        for name in path:
            found = [each["properties"][name] for each in self._layers(schema) if name in each.get("properties", ())]
            if not found:
                raise Error(f'field "{path[-1]}" does not exist')
            schema = found[0]
        if path:
            values = "".join(f"\n    {_value(each)}" for each in schema.get("enum", ()))
            yield f"FIELD: {path[-1]} <{self._type(schema)}>\n{'ENUM:' * bool(values)}{values}\n\n"
        text = "".join(each["description"] + "\n" for each in self._layers(schema) if each.get("description"))
        yield f"DESCRIPTION:\n{_wrapped(text or '<empty>', 76, 4)}\n"
        if fields := "".join(self._fields(schema, 2, ())):
            yield f"FIELDS:\n{fields}"

    def _fields(self, schema: Object, indent: int, outer: tuple[int, ...]) -> Iterator[str]:
        for layer in self._layers(schema):
            for name, field in sorted(layer.get("properties", {}).items()) if id(layer) not in outer else ():
                mark = " -required-" * (name in layer.get("required", ()))
                yield f"{' ' * indent}{name}\t<{self._type(field)}>{mark}\n"
                if values := [_value(each) for each in field.get("enum", ())]:
                    yield f"{' ' * indent}enum: {', '.join(values[:_ENUM_MAX])}{', ....' * bool(values[_ENUM_MAX:])}\n"
                if self._recursive:
                    yield from self._fields(field, indent + 2, (*outer, id(layer)))
                else:
                    yield _wrapped(field.get("description") or "<no description>", 78 - indent, indent + 2) + "\n\n"

    def _type(self, schema: Object) -> str:
        if "items" in schema:
            return "[]" + self._type(schema["items"])
        if isinstance(values := schema.get("additionalProperties"), dict):
            return "map[string]" + self._type(values)
        if len(schema.get("allOf", ())) == 1 and "properties" not in schema:
            return self._type(schema["allOf"][0])
        name = schema.get("$ref", "").rpartition("/")[2]
        kind: str = self.named.get(name, schema).get("type", "object")
        return kind if kind != "object" else name.rpartition(".")[2] or "Object"


def _value(value: object) -> str:
    return go_text(value) or '""'


def _wrapped(text: str, width: int, indent: int) -> str:
    lines = []
    for paragraph in text.split("\n"):
        line = ""
        for space, word in re.findall(r"(\s*)(\S+)", paragraph):
            if line and len(line + space + word) > width:
                lines.append(line)
                line = word
            else:
                line += space + word
        lines.append(line)
    return "\n".join(" " * indent + line for line in lines)
