/** Finds and runs the program's own modules: CommonJS, JSON and ES modules. */
import { kindOf, parentOf, readBytes, resolve } from "./files";
import { builtIn, isAvailable, isBuiltIn } from "./libraries";
import { crash } from "./process";
import { type Callback, codedError, engine, facts, unavailable } from "./system";

interface Module {
  filename: string;
  exports: unknown;
  parent?: Module;
}

const IMPORT_SYNTAX = /^\s*(import\s*[\w{*"']|export\s)|\bawait\b|import\.meta/m;
/** How the text of an ES module reaches `require`. */
const REQUIRE = 'process.getBuiltinModule("module").createRequire("/")';
const cache: Record<string, Module> = Object.create(null);
let main: Module | undefined;

const readText = (path: string) => new TextDecoder().decode(readBytes(path)).replace(/^#!/, "//");
const ancestors = (folder: string): string[] => (folder === "/" ? ["/"] : [folder, ...ancestors(parentOf(folder))]);

function manifestIn(folder: string): { main?: string; type?: string } | undefined {
  return kindOf(`${folder}/package.json`) ? JSON.parse(readText(`${folder}/package.json`)) : undefined;
}

function fileAt(path: string): string | undefined {
  const bases = [path, `${path}/${manifestIn(path)?.main ?? "index"}`];
  const paths = bases.flatMap((base) => ["", ".js", ".json", "/index.js"].map((suffix) => base + suffix));
  const found = paths.find((each) => kindOf(each) === "-");
  return found && resolve(found);
}

function locate(name: string, parent: string): string {
  if (isBuiltIn(name)) {
    const bare = name.replace(/^node:/, "");
    if (!isAvailable(bare)) throw unavailable("the module {name}", bare);
    return `node:${bare}`;
  }
  const isPath = /^(\/|\.\.?(\/|$))/.test(name);
  const searched = [
    ...ancestors(parentOf(parent)).map((each) => `${each}/node_modules`),
    ...(facts.env.NODE_PATH?.split(":") ?? []),
  ];
  for (const folder of isPath ? [name.startsWith("/") ? "" : parentOf(parent)] : searched) {
    const found = fileAt(`${folder}/${name}`);
    if (found) return found;
  }
  const why = isPath || facts.packages.includes(name) ? "" : `: ${unavailable("the package {name}", name).message}`;
  throw codedError("MODULE_NOT_FOUND", `Cannot find module '${name}'${why}`);
}

const compile = (source: string, file: string) =>
  engine.evaluate(`(function (exports, require, module, __filename, __dirname) {${source}\n})`, file) as Callback;

function isEsModule(file: string, source: string): boolean {
  if (/\.([cm]js|json)$/.test(file)) return file.endsWith(".mjs");
  const type = ancestors(parentOf(file)).map(manifestIn).find(Boolean)?.type;
  if (type || !IMPORT_SYNTAX.test(source)) return type === "module";
  try {
    compile(source, file);
    return false;
  } catch {
    return true;
  }
}

function run(module: Module): void {
  const { filename, exports } = module;
  const source = readText(filename);
  if (/\.[cm]?ts$/.test(filename)) throw unavailable("TypeScript");
  if (isEsModule(filename, source)) throw unavailable("require() of an ES module", "", "ERR_REQUIRE_ESM");
  cache[filename] = module;
  try {
    if (filename.endsWith(".json")) module.exports = JSON.parse(source);
    else
      compile(source, filename).call(exports, exports, createRequire(filename), module, filename, parentOf(filename));
  } catch (error) {
    delete cache[filename];
    throw error;
  }
}

export function createRequire(from: string) {
  const parent = from.replace(/^file:\/\//, "");
  const load = (name: string) => {
    const filename = locate(name, parent);
    if (filename.startsWith("node:")) return builtIn(filename.slice("node:".length));
    const module = cache[filename] ?? { filename, exports: {}, parent: cache[parent] };
    if (!cache[filename]) run(module);
    return module.exports;
  };
  return Object.assign(load, { main, cache, resolve: (name: string) => locate(name, parent) });
}

function withMeta(source: string, filename: string): string {
  const meta = { url: `file://${filename}`, filename, dirname: parentOf(filename) };
  return `Object.assign(import.meta, ${JSON.stringify(meta)});${source}`;
}

export function resolveImport(parent: string, name: string): string {
  if (name.startsWith(".") && kindOf(`${parentOf(parent)}/${name}`) !== "-") {
    throw codedError("ERR_MODULE_NOT_FOUND", `Cannot find module '${name}' imported from ${parent}`);
  }
  return locate(name.replace(/^file:\/\//, ""), parent);
}

export function loadImport(file: string): string {
  if (!file.startsWith("node:") && isEsModule(file, readText(file))) return withMeta(readText(file), file);
  const names = Object.keys(createRequire("/")(file) ?? {}).filter((each) => /^(?!default$)[a-z_$][\w$]*$/i.test(each));
  const named = names.map((each) => `const _${each} = all.${each}; export { _${each} as ${each} };`);
  return `const all = ${REQUIRE}(${JSON.stringify(file)}); export default all; ${named.join("")}`;
}

export function runMain(): void {
  const filename = facts.source === null ? locate(facts.file, "/") : resolve("[eval]");
  const source = facts.source ?? readText(filename);
  if (isEsModule(filename, source) && (facts.source === null || IMPORT_SYNTAX.test(source))) {
    engine.evaluateModule(withMeta(source, filename), filename).catch(crash);
  } else if (facts.source === null) {
    main = { filename, exports: {} };
    run(main);
  } else {
    const load = createRequire(filename);
    Object.assign(globalThis, { require: load, module: { exports: {} }, __dirname: "." });
    for (const name of ["dns", "fs", "http", "https", "net", "os", "path", "url", "util"]) {
      const set = (value: unknown) => Object.defineProperty(globalThis, name, { value, writable: true });
      Object.defineProperty(globalThis, name, { get: () => load(name), set, configurable: true });
    }
    const result = engine.evaluate(source, filename);
    if (facts.prints) console.log(result);
  }
}
