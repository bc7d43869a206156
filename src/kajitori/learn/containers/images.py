"""The table of images: `images.yaml`, after those of a teacher. The manual's page on the playground has the format."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from posixpath import normpath

from kajitori.api.meta import Object
from kajitori.api.values.images import full_repository, parse_image
from kajitori.api.values.quantity import value
from kajitori.api.yaml_documents import YamlError, load_yaml_documents, yaml_problem
from kajitori.configuration.section import BadConfiguration, Section, decode_file
from kajitori.learn.shell.filesystem import Volume

FILE = "images.yaml"
FILE_BYTES_MAX = 1 << 20
BASES = ("busybox", "alpine", "debian", "redhat", "scratch")
PLACEHOLDER = "kajitori.dev/placeholder"
OF_ENGINES = ("createdb", "dropdb", "node", "npm", "pg_isready", "postgres", "psql", "yarn")
EXTRAS = (
    *("bash", "curl", "dig", "envsubst", "httpd", "jq", "nc", "nginx", "nslookup", "perl", "ping", "ps", "redis-cli"),
    *("redis-server", "stress", "wget", "ingress-relay", "ip", "ss", "sudo", "vi"),
    *OF_ENGINES,
)
"""The programs that an image can add to those of its base."""
_MIRRORS = {
    r"docker\.io/(amd64|arm64v8|arm32v7)": "docker.io/library",
    r"public\.ecr\.aws/(docker/library|nginx)|mirror\.gcr\.io(/library)?": "docker.io/library",
    r"k8s\.gcr\.io|gcr\.io/google[-_]containers": "registry.k8s.io",
    r"gcr\.io/kubernetes-e2e-test-images": "registry.k8s.io/e2e-test-images",
    r"gcr\.io/google_samples": "gcr.io/google-samples",
}
"""Other places of the same images."""
_VARIANT = re.compile(
    r"(?:(?:^|-)(?:alpine(?:3\.\d+)?|slim|stretch|buster|bullseye|bookworm|trixie|focal|jammy|noble"
    r"|debian|oracle|management))+$"
)
"""The end of an official image's tag, after its version."""
_FIELDS = ("names", "tags", "base", "entrypoint", "cmd", "entrypointLogs", "env", "workingDir", "user", "files")
_SERVER_FIELDS = ("name", "port", "flags", "requires", "error", "logs", "root", "responses", "requestLog", "requestCpu")


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """A program that the table describes. Its texts are templates."""

    name: str
    port: str
    flags: tuple[str, ...]
    requires: tuple[str, ...]
    error: str
    logs: str
    root: str
    responses: Mapping[str, str]
    request_log: str
    request_cpu_s: float
    memory_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Image:
    repositories: tuple[str, ...]
    tags: tuple[str, ...]
    base: str
    entrypoint: tuple[str, ...]
    cmd: tuple[str, ...]
    entrypoint_logs: str
    env: Mapping[str, str]
    working_dir: str
    user: int
    files: Mapping[str, str]
    programs: tuple[str, ...]
    server: Server
    name: str = ""
    """With `tag`: the reference by which it was found."""
    tag: str = ""
    root: Volume | None = None
    """With `config`, which is that of the OCI: only for an image that the learner has built."""
    config: Object = field(default_factory=dict)

    @property
    def is_placeholder(self) -> bool:
        return PLACEHOLDER in self.repositories

    @property
    def is_busybox(self) -> bool:
        return self.base not in ("debian", "redhat")

    def built_as(self, config: Object, root: Volume) -> Image:
        entrypoint = tuple(config.get("Entrypoint") or ())
        return replace(
            self,
            entrypoint=entrypoint,
            entrypoint_logs=self.entrypoint_logs if entrypoint == self.entrypoint else "",
            cmd=tuple(config.get("Cmd") or ()),
            env=dict(each.partition("=")[::2] for each in config["Env"]),
            working_dir=config.get("WorkingDir") or "/",
            root=root,
            config=config,
        )


def expand(template: str, variables: Mapping[str, str]) -> str:
    """`${NAME}` and `${NAME:-DEFAULT}`."""
    return re.sub(r"\$\{([\w-]+)(?::-([^}]*))?\}", lambda found: variables.get(found[1]) or found[2] or "", template)


def _tag_pattern(tag: str) -> str:
    """Braces are those of bash, and `*` is any text."""

    def translate(found: re.Match[str]) -> str:
        if found[1]:
            return f"(?:{'|'.join(map(str, range(int(found[1]), int(found[2]) + 1)))})"
        return {"{": "(?:", ",": "|", "}": ")", "*": ".*"}.get(found[0]) or re.escape(found[0])

    return re.sub(r"\{([0-9]{1,3})\.\.([0-9]{1,3})\}|.", translate, tag)


def _texts_by_name(section: Section, name: str) -> dict[str, str]:
    inner = section.section(name)
    return {key: inner.text(key) for key in inner.fields}


def _server_of(section: Section) -> Server:
    section.only(*_SERVER_FIELDS, "memory")
    try:
        memory_bytes = value(section.text("memory", "4Mi"))
    except ValueError:
        raise section.error("memory", "must be a quantity like 64Mi") from None
    requires = section.texts("requires")
    return Server(
        name=section.text("name", required=bool(section.fields)),
        port=str(section.fields["port"]) if type(section.fields.get("port")) is int else section.text("port"),
        flags=section.texts("flags"),
        requires=requires,
        error=section.text("error", f"error: set the variable {' or '.join(requires)}"),
        logs=section.text("logs"),
        root=section.text("root"),
        responses=_texts_by_name(section, "responses"),
        request_log=section.text("requestLog"),
        request_cpu_s=section.seconds("requestCpu", 0.005),
        memory_bytes=memory_bytes,
    )


def _image_of(section: Section) -> Image:
    section.only(*_FIELDS, "programs", "server")
    names, tags, files = section.texts("names"), section.texts("tags") or ("latest",), _texts_by_name(section, "files")
    if not names or any(parse_image(each) != (each, "", "") for each in names):
        raise section.error("names", "must list repositories without tags, like [nginx, example.com/shop]")
    try:
        re.compile("|".join(map(_tag_pattern, tags)))
    except re.error:
        raise section.error("tags", "the braces do not match") from None
    if unknown := sorted(set(section.texts("programs")) - set(EXTRAS)):
        raise section.error("programs", f"{unknown[0]} is not simulated: choose from {', '.join(EXTRAS)}")
    if odd := [path for path in files if not re.match("/[^/]", path) or normpath(path) != path.removesuffix("/")]:
        raise section.error("files", f"{odd[0]!r} must be an absolute path")
    server, entrypoint = _server_of(section.section("server")), section.texts("entrypoint")
    return Image(
        repositories=tuple(map(full_repository, names)),
        tags=tags,
        base=section.text("base", "alpine", one_of=BASES),
        entrypoint=entrypoint,
        cmd=section.texts("cmd") or (() if entrypoint else (server.name or "sh",)),
        entrypoint_logs=section.text("entrypointLogs"),
        env=_texts_by_name(section, "env"),
        working_dir=section.text("workingDir", "/"),
        user=section.number("user", 0),
        files=files,
        programs=section.texts("programs"),
        server=server,
    )


def read_images(path: Path, content: bytes) -> tuple[Image, ...]:
    """Raises BadConfiguration."""
    if len(content) > FILE_BYTES_MAX:
        raise BadConfiguration(f"{path}: it is larger than {FILE_BYTES_MAX >> 20} MiB")
    try:
        documents = load_yaml_documents(decode_file(path, content))
    except YamlError as error:
        raise BadConfiguration(f"{path}: invalid YAML: {yaml_problem(error)}") from None
    if documents[1:] or not all(isinstance(each, dict) for each in documents):
        raise BadConfiguration(f"{path}: must be a mapping with the list `images`, in one document")
    return tuple(
        _image_of(each) for top in documents for each in Section(path, "", top).only("images").sections("images")
    )


@cache
def built_in_images() -> tuple[Image, ...]:
    path = Path(__file__).with_name(FILE)
    return read_images(path, path.read_bytes())


class Registry:
    """`own` is the content of a teacher's file. If it has a `problem`, only the built-in images are known."""

    def __init__(self, own: bytes = b"") -> None:
        self._own: Sequence[Image] = ()
        self.problem = ""
        try:
            self._own = read_images(Path(FILE), own)
        except BadConfiguration as error:
            self.problem = str(error)

    def entries(self, reference: str) -> list[Image]:
        """Those of its repository."""
        repository = full_repository(parsed.repository) if (parsed := parse_image(reference)) else ""
        names = {repository, *(re.sub(f"^({other})/", f"{usual}/", repository) for other, usual in _MIRRORS.items())}
        return [each for each in (*self._own, *built_in_images()) if names.intersection(each.repositories)]

    def find(self, reference: str) -> Image | None:
        """A digest stands for the repository's first entry."""
        _, tag, digest = parse_image(reference) or ("", "", "")
        for each in self.entries(reference):
            has_variants = each.base == "debian" and each.repositories[0].startswith("docker.io/library/")
            tags = {tag, _VARIANT.sub("", tag)} if has_variants else {tag}
            pattern = "|".join(map(_tag_pattern, each.tags))
            if (digest and not tag) or any(re.fullmatch(pattern, one or "latest") for one in tags):
                base = "alpine" if "alpine" in tag and each.base == "debian" else each.base
                return replace(each, name=reference, tag=tag or "latest", base=base)
        return None
