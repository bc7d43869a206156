/** Whole files and directories, in the three styles of Node.js. There are no file descriptors. */
import * as files from "./files";
import { nameMissing } from "./libraries";
import { later, tasks } from "./loop";
import { type Callback, type Exports, unavailable } from "./system";

type Path = files.Path;
interface Settings {
  encoding?: BufferEncoding;
  flag?: string;
  flags?: string;
  mode?: number;
  recursive?: boolean;
  force?: boolean;
  withFileTypes?: boolean;
  throwIfNoEntry?: boolean;
  start?: number;
  end?: number;
}
type Options = Settings | BufferEncoding;

const constants = { F_OK: 0, X_OK: 1, W_OK: 2, R_OK: 4, COPYFILE_EXCL: 1 };
const TYPE_BITS = { "-": 0o100000, d: 0o40000, l: 0o120000 };
const settingsOf = (options?: Options): Settings =>
  typeof options === "string" ? { encoding: options } : (options ?? {});
const fileStreams = (): typeof import("./file-streams") => require("./file-streams");

class Stats {
  readonly #kind: string;

  constructor({ kind, mode, uid, gid, modified, content }: files.Entry) {
    this.#kind = kind;
    const size = kind === "-" ? Uint8Array.fromBase64(content).length : content.length || 4096;
    Object.assign(this, { mode: mode | TYPE_BITS[kind], uid, gid, ino: 0, size });
    for (const name of ["atime", "mtime", "ctime", "birthtime"]) {
      Object.assign(this, { [name]: new Date(modified), [`${name}Ms`]: modified });
    }
  }

  isFile(): boolean {
    return this.#kind === "-";
  }

  isDirectory(): boolean {
    return this.#kind === "d";
  }

  isSymbolicLink(): boolean {
    return this.#kind === "l";
  }
}

const writer = (usual: string) => (path: Path, data: string | Uint8Array, options?: Options) => {
  const { encoding, flag = usual, mode } = settingsOf(options);
  if (!/^[aw]/.test(flag)) throw unavailable("the flag {name}", flag);
  files.writeBytes(path, Buffer.from(data as string, encoding), flag, mode);
};

const operations = {
  readFile(path: Path, options?: Options) {
    const { encoding } = settingsOf(options);
    const bytes = Buffer.from(files.readBytes(path).buffer);
    return encoding ? bytes.toString(encoding) : bytes;
  },
  writeFile: writer("w"),
  appendFile: writer("a"),
  stat: (path: Path, options?: Settings) =>
    options?.throwIfNoEntry === false && !files.kindOf(path) ? undefined : new Stats(files.find(path, "stat")[1]),
  lstat: (path: Path) => new Stats(files.find(path, "lstat", undefined, false)[1]),
  realpath: (path: Path) => files.find(path, "realpath")[0],
  access(path: Path, mode = 0) {
    const [, entry] = files.find(path, "access");
    const isDenied = (mode & constants.R_OK && !entry.isReadable) || (mode & constants.X_OK && !(entry.mode & 0o111));
    const denial = isDenied ? "EACCES" : mode & constants.W_OK && entry.denial;
    if (denial) throw files.fileError(denial, "access", path);
  },
  readdir(path: Path, options?: Settings): unknown[] {
    if (options?.recursive) throw unavailable("fs.readdir with recursive");
    const typed = (name: string) => Object.assign(operations.lstat(`${files.resolve(path)}/${name}`), { name });
    return options?.withFileTypes ? files.namesIn(path).map(typed) : files.namesIn(path);
  },
  mkdir(path: Path, options?: Settings) {
    if (options?.recursive && files.kindOf(path) === "d") return;
    if (options?.recursive) operations.mkdir(files.parentOf(files.resolve(path)), options);
    files.makeDirectory(path);
  },
  unlink: (path: Path) => files.remove(path, "unlink"),
  rmdir: (path: Path) => files.remove(path, "rmdir"),
  rm(path: Path, options?: Settings) {
    const kind = files.kindOf(path, false);
    const isTree = kind === "d" && options?.recursive;
    for (const name of isTree ? files.namesIn(path) : []) operations.rm(`${files.resolve(path)}/${name}`, options);
    if (kind || !options?.force) files.remove(path, isTree ? "rmdir" : "unlink");
  },
  copyFile: (from: Path, to: Path, mode = 0) => files.writeBytes(to, files.readBytes(from), mode & 1 ? "wx" : "w"),
  rename(from: Path, to: Path) {
    if (files.find(from, "rename", undefined, false)[1].kind !== "-")
      throw unavailable("fs.rename of a directory or link");
    operations.copyFile(from, to);
    if (files.resolve(from) !== files.resolve(to)) operations.unlink(from);
  },
};

const promises: Exports = { constants };
const existsSync = (path?: Path) => Boolean(path && files.kindOf(path));
const fs: Exports = {
  constants,
  promises,
  Stats,
  existsSync,
  exists: (path: Path, done: Callback) => void tasks.push(() => done(existsSync(path))),
  createReadStream: (path: Path, options?: Options) => new (fileStreams().ReadStream)(path, settingsOf(options)),
  createWriteStream: (path: Path, options?: Options) => new (fileStreams().WriteStream)(path, settingsOf(options)),
  // Packages test streams with `instanceof`. As in Node.js, the module `stream` loads only when one is used.
  get ReadStream() {
    return fileStreams().ReadStream;
  },
  get WriteStream() {
    return fileStreams().WriteStream;
  },
};

for (const [name, run] of Object.entries(operations as unknown as Record<string, Callback>)) {
  fs[`${name}Sync`] = run;
  fs[name] = (...values: unknown[]) => {
    const done = values.pop();
    if (typeof done !== "function") throw new TypeError('The "cb" argument must be of type function');
    later(() => run(...values), done as Callback);
  };
  promises[name] = (...values: unknown[]) =>
    new Promise((resolve, reject) =>
      later(
        () => run(...values),
        (error, result) => (error ? reject(error) : resolve(result)),
      ),
    );
}
nameMissing("fs/promises", promises);

export default fs;
