"""`npm` and `yarn`: the scripts of package.json, and the shipped packages."""

import json
import posixpath
import shlex
from dataclasses import replace
from functools import partial

from kajitori.api.meta import Object
from kajitori.kit.translations import Message
from kajitori.learn.containers.machine import not_simulated
from kajitori.learn.containers.node.packages import NAMES, Package, find_package
from kajitori.learn.shell.call import TERM, Call, Failure
from kajitori.learn.shell.flags import Flags
from kajitori.learn.shell.processes import spawn, wait_for
from kajitori.learn.shell.utilities import options

_OPTIONS = (
    "production omit= only= S,save D,save-dev no-save g,global y,yes s,silent q,quiet loglevel= f,force "
    "no-audit no-fund no-optional ignore-scripts legacy-peer-deps frozen-lockfile v,version"
)
"""The shipped packages have no scripts, peers or optional parts, so most of these change nothing."""
_VERSIONS = {"npm": "10.0.0-playground", "yarn": "1.22.0-playground"}
_MANIFEST, _LOCK = "package.json", "package-lock.json"


async def run(call: Call) -> int:
    flags = options(call.name, _OPTIONS, call.arguments)
    if "version" in flags:
        call.out(f"{_VERSIONS[call.name]}\n")
        return 0
    match flags.words or ["install"] * (call.name == "yarn"):
        case ["ci"] if not call.machine.files.kind(call.path(_LOCK)):
            raise Failure(f"npm error The `npm ci` command can only install with an existing {_LOCK}")
        case ["install" | "i" | "add" | "ci", *named]:
            _install(call, flags, named)
            if not (named or "ignore-scripts" in flags) and "postinstall" in _read_manifest(call).get("scripts", ()):
                return await _run_script(call, flags, "postinstall", [])
        case ["run" | "run-script", name, *arguments] | ["start" | "test" as name, *arguments]:
            return await _run_script(call, flags, name, arguments)
        case ["init"]:
            usual = {"name": posixpath.basename(call.cwd), "version": "1.0.0", "main": "index.js", "scripts": {}}
            _write_json(call, _MANIFEST, usual | _read_manifest(call, is_optional=True))
            call.out(f"Wrote to {call.path(_MANIFEST)}, with the default values\n")
        case ["cache", "clean"]:
            pass
        case ["config", "set", *_]:
            call.err(Message("npm warn the playground ignores npm's configuration") + "\n")
        case _:
            raise not_simulated(call, " ".join((call.name, *flags.words)))
    return 0


def _read_manifest(call: Call, *, is_optional: bool = False) -> Object:
    try:
        manifest = json.loads(call.machine.files.read(path := call.path(_MANIFEST)))
    except FileNotFoundError:
        if is_optional:
            return {}
        raise Failure(f"npm error enoent Could not read {_MANIFEST}: no such file, open '{path}'", 254) from None
    except ValueError as error:
        raise Failure(f"npm error JSON.parse Invalid {_MANIFEST}: {error}") from None
    fields = ("scripts", "dependencies", "devDependencies")
    if not (isinstance(manifest, dict) and all(isinstance(manifest.get(each, {}), dict) for each in fields)):
        raise Failure(f"npm error {path} and its {', '.join(fields)} must be JSON objects")
    return manifest


def _write_json(call: Call, path: str, document: Object) -> None:
    call.machine.files.write(call.path(path), json.dumps(document, indent=2, ensure_ascii=False) + "\n")


def _place(call: Call, folder: str, package: Package) -> None:
    call.machine.files.make_directories(path := call.path(f"{folder}/{package.name}"))
    call.machine.files.write(f"{path}/index.js", f'module.exports = process.shippedPackage("{package.bundle}");\n')
    _write_json(call, f"{path}/{_MANIFEST}", {"name": package.name, "version": package.version})
    if package.name == "dotenv":
        call.machine.files.write(f"{path}/config.js", 'require(".").config();\n')


def _install(call: Call, flags: Flags, named: list[str]) -> None:
    manifest = {} if "global" in flags else _read_manifest(call, is_optional=bool(named))
    omits = "production" in flags or "dev" in flags.every("omit") or flags.text("only").startswith("prod")
    for_development = {} if omits or call.env.get("NODE_ENV") == "production" else manifest.get("devDependencies", {})
    added = {word[:1] + word[1:].partition("@")[0]: word[1:].partition("@")[2] for word in named}
    wanted = for_development | manifest.get("dependencies", {})
    wanted |= {name: version or wanted.get(name, "") for name, version in added.items()}
    if "express" in wanted:  # programs rely on this dependency of it
        wanted.setdefault("body-parser", "")
    for name, version in wanted.items():
        if (package := find_package(name, str(version))) is None:
            call.err(
                Message(t"npm warn skipped {name}: it is not available in the playground, which has {', '.join(NAMES)}")
                + "\n"
            )
            continue
        _place(call, "/usr/local/lib/node_modules" if "global" in flags else "node_modules", package)
        call.out(f"added {name}@{package.version} (the playground's version)\n")
        if name in added:
            field = "devDependencies" if "save-dev" in flags else "dependencies"
            manifest.setdefault(field, {})[name] = f"^{package.version}"
    if "global" not in flags and "no-save" not in flags:
        if named:
            _write_json(call, _MANIFEST, manifest)
        if not call.machine.files.kind(call.path(_LOCK)):
            _write_json(call, _LOCK, {"lockfileVersion": 3})


async def _run_script(call: Call, flags: Flags, name: str, arguments: list[str]) -> int:
    manifest = _read_manifest(call)
    usual = {"start": "node server.js"} if call.machine.files.kind(call.path("server.js")) else {}
    if name not in (scripts := usual | manifest.get("scripts", {})):
        raise Failure(f'npm error Missing script: "{name}"')
    about = {f"npm_package_{field}": str(manifest[field]) for field in ("name", "version") if field in manifest}
    for step in filter(scripts.get, (f"pre{name}", name, f"post{name}")):
        line = f"{scripts[step]} {shlex.join(arguments * (step == name))}".strip()
        if "silent" not in flags:
            call.out(f"\n> {('@'.join(about.values()) + ' ') * (len(about) == 2)}{step}\n> {line}\n\n")
        is_plain = "=" not in line and shlex.join(line.split()) == line
        child = spawn(replace(call, env={**call.env, **about}), line.split() if is_plain else ["sh", "-c", line])
        call.process.handlers[TERM] = partial(child.signal, TERM)
        if code := await wait_for(child):
            return code
    return 0
