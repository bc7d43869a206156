/** The library's file system. Python has the files. */

import type { FileContent, FsStat, IFileSystem } from "just-bash/browser";
import { t } from "./language";
import type { SystemCall } from "./protocol";

/** Reading these takes one line of standard input, or all of it. */
export const [LINE, REST] = ["/dev/.line", "/dev/.rest"];
/** Unlike /dev/stdout, which the library collects until the script ends, these are written at once. */
export const [OUT, ERR] = ["/dev/.1", "/dev/.2"];

type Encoding = string | { encoding?: string | null } | undefined;

const isBinary = (options: Encoding) =>
  ["binary", "latin1"].includes((typeof options === "string" ? options : options?.encoding) ?? "");
const toArray = (bytes: string) => Uint8Array.from(bytes, (each) => each.charCodeAt(0));
const toText = (bytes: string) => new TextDecoder().decode(toArray(bytes));

export function toBytes(content: FileContent, options?: Encoding): string {
  if (typeof content === "string" && isBinary(options)) return content;
  const array = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return Array.from(array, (each) => String.fromCharCode(each)).join("");
}

function resolvePath(base: string, path: string): string {
  if (!path) return "/dev/null/.empty"; // no file has the empty name
  const parts: string[] = [];
  for (const part of (path.startsWith("/") ? path : `${base}/${path}`).split("/")) {
    if (part === "..") parts.pop();
    else if (part && part !== ".") parts.push(part);
  }
  return `/${parts.join("/")}`;
}

/** The library finds its `programs` in /bin, whatever the files are. */
export function remoteFiles(call: SystemCall, programs: string[]): IFileSystem {
  const own = new Set([LINE, REST, OUT, ERR, "/dev/null", ...programs.map((name) => `/bin/${name}`)]);

  async function stat(path: string, follows = true): Promise<FsStat> {
    const [kind, mode, size, seconds, identity] = own.has(path)
      ? ["-", 0o755, 0, 0, path]
      : await call<[string, number, number, number, string]>("stat", path, follows);
    const kinds = { isFile: kind === "-", isDirectory: kind === "d", isSymbolicLink: kind === "l" };
    return { ...kinds, mode, size, identity, mtime: new Date(seconds * 1000) };
  }

  async function write(path: string, bytes: string, appends: boolean): Promise<void> {
    if (path === "/dev/null" || (own.has(path) && !bytes)) return;
    await call("write", { [OUT]: "/dev/stdout", [ERR]: "/dev/stderr" }[path] ?? path, bytes, appends);
  }

  const read = (path: string) => call<string>("read", path);

  /** The builtins that read do not decode, so they get text. */
  async function readBytes(path: string): Promise<string> {
    if (path === LINE) return toText(await call("line"));
    return path === REST ? toText(await read("/dev/stdin")) : read(path);
  }

  return {
    resolvePath,
    stat: (path) => stat(path),
    lstat: (path) => stat(path, false),
    exists: (path) => stat(path).then(Boolean, () => false),
    readFile: (path, options) => (isBinary(options) || own.has(path) ? readBytes(path) : read(path).then(toText)),
    readFileBytes: readBytes as object as IFileSystem["readFileBytes"],
    readFileBuffer: async (path) => toArray(await read(path)),
    writeFile: (path, content, options) => write(path, toBytes(content, options), false),
    appendFile: (path, content, options) => write(path, toBytes(content, options), true),
    async createExclusive(path, { mode, directory }) {
      await (directory ? call("make_directory", path) : write(path, "", true));
      await call("set_mode", path, mode);
    },
    mkdir: (path, options) => call(options?.recursive ? "make_directories" : "make_directory", path),
    readdir: (path) => call("names", path),
    rm: (path, options) => call("remove", path, options?.recursive ?? false),
    cp: (source, target) => call("copy", source, target),
    mv: (source, target) => call("move", source, target),
    chmod: (path, mode) => call("set_mode", path, mode),
    symlink: (target, path) => call("make_link", path, target),
    link: () =>
      Promise.reject(new Error(t("hard links are not simulated", "ハードリンクはシミュレートされていません"))),
    readlink: (path) => call("read_link", path),
    realpath: (path) => stat(path).then(() => call<string>("resolve", path)),
    utimes: (path, _, modified) => call("set_time", path, modified.getTime() / 1000),
    getAllPaths: () => [],
  };
}
