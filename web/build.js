// Builds the page into the Python package. With --check, fails if the committed files differ from the build.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { build } from "esbuild";

const TARGET = "../src/kajitori/dashboard/static";
const ENGINES = "../src/kajitori/app/playground/engines/built";

const SHARED = {
  outdir: TARGET,
  chunkNames: "[name]-[hash]",
  bundle: true,
  minify: true,
  target: ["chrome123", "firefox128", "safari17.5"],
  charset: "utf8",
  legalComments: "none",
  metafile: true,
  write: false,
};
const builds = await Promise.all([
  build({
    ...SHARED,
    entryPoints: {
      app: "src/main.tsx",
      worker: "src/playground/worker.ts",
      allowlist: "src/frame/allowlist.ts",
      download: "src/workbench/download-worker.ts",
    },
    splitting: true,
    format: "esm",
  }),
  // One file without imports: the dashboard's policy lets a worker load nothing, and Node.js runs it too.
  build({
    ...SHARED,
    entryPoints: { shell: "src/shell/main.ts" },
    alias: { "node:zlib": "./src/shell/absent.ts", turndown: "./src/shell/absent.ts" },
    format: "iife",
  }),
]);
const outputFiles = builds.flatMap((each) => each.outputFiles);
/** The browser build of just-bash already contains these. */
const PREBUNDLED = ["re2js", "file-type", "strtok3", "token-types", "ieee754", "uint8array-extras"];
const inputs = [
  ...builds.flatMap((each) => Object.keys(each.metafile.inputs)),
  ...PREBUNDLED.map((name) => `node_modules/${name}`),
];

/** The licence of every package that has code in the bundle. */
function licences() {
  const folders = inputs.flatMap((path) => path.match(/^.*node_modules\/(@[^/]+\/)?[^/]+/)?.[0] ?? []);
  const texts = [...new Set(folders)].sort().map((folder) => {
    const { name, version } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = readdirSync(folder).find((each) => /^licen[cs]e/i.test(each));
    if (!file) throw new Error(`${name} has no licence file, so it cannot be bundled`);
    return `${name} ${version}\n\n${readFileSync(join(folder, file), "utf8").trim()}\n`;
  });
  return ["The dashboard contains these libraries.\n", ...texts].join(`\n${"-".repeat(80)}\n`);
}

const entryOf = (file) => [basename(file.path), Buffer.from(file.contents)];
const files = new Map([
  ...outputFiles.map(entryOf),
  ...["index.html", "icon.svg"].map((name) => [name, readFileSync(join("src", name))]),
  ["licenses.txt", Buffer.from(licences())],
]);

// The export of the playground joins these with their packages, which are too large to commit.
const UNLINKED = { ...SHARED, packages: "external", minify: false, minifyWhitespace: true, target: "es2022" };
const engines = await Promise.all([
  build({ ...UNLINKED, entryPoints: ["src/engines/node.ts", "src/engines/postgres.ts"], format: "esm" }),
  build({ ...UNLINKED, entryPoints: { guest: "src/guest/main.ts" }, format: "cjs" }),
  build({ ...SHARED, entryPoints: { frame: "src/frame/main.ts" }, format: "iife", banner: { js: '"use strict";' } }),
]);

function publish(target, built) {
  if (process.argv.includes("--check")) {
    const isSame = (name) =>
      existsSync(join(target, name)) && built.get(name)?.equals(readFileSync(join(target, name)));
    const stale = [...new Set([...built.keys(), ...readdirSync(target)])].filter((name) => !isSame(name));
    if (stale.length > 0) {
      console.error(`The dashboard's built files do not match web/src (${stale.join(", ")}): run ./run web`);
      process.exit(1);
    }
  } else {
    rmSync(target, { recursive: true, force: true });
    mkdirSync(target);
    for (const [name, content] of built) writeFileSync(join(target, name), content);
  }
}

publish(TARGET, files);
publish(ENGINES, new Map(engines.flatMap((each) => each.outputFiles).map(entryOf)));
