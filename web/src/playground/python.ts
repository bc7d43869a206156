/** Downloads and starts Pyodide with Kajitori's files. */
import type { FromWorker, Manifest } from "./messages";

interface FileSystem {
  mkdirTree(path: string): void;
  writeFile(path: string, content: Uint8Array, options?: { canOwn: boolean }): void;
  readFile(path: string): Uint8Array;
}

/** `kajitori.app.playground.worker.Worker`. */
export interface Cluster {
  receive(message: string): void;
  turn(): string;
}

export interface Python {
  FS: FileSystem;
  pyimport(name: string): { Worker(saved: string, journal: string, images: string): Cluster };
}

const TAR_BLOCK = 512;

/** The unpacked content of a gzip file. */
async function download(url: string, onBytes: (count: number) => void): Promise<ArrayBuffer> {
  const response = await fetch(url);
  if (!response.ok || !response.body) throw new Error(`${url}: HTTP ${response.status}`);
  const counter = new TransformStream<BufferSource, BufferSource>({
    transform(piece, output) {
      onBytes(piece.byteLength);
      output.enqueue(piece);
    },
  });
  return new Response(response.body.pipeThrough(counter).pipeThrough(new DecompressionStream("gzip"))).arrayBuffer();
}

/** For the ustar archives of `export.py`, which hold only files. Python's `tarfile` would take seconds. */
function unpack(archive: ArrayBuffer, files: FileSystem, folder: string): void {
  const bytes = new Uint8Array(archive);
  const decoder = new TextDecoder();
  const field = (start: number, length: number) =>
    decoder.decode(bytes.subarray(start, start + length)).split("\0")[0] ?? "";
  let parent = "";
  for (let header = 0; bytes[header]; ) {
    const path = [folder, field(header + 345, 155), field(header, 100)].filter(Boolean).join("/");
    const [start, size] = [header + TAR_BLOCK, Number.parseInt(field(header + 124, 12), 8)];
    if (parent !== path.slice(0, path.lastIndexOf("/"))) {
      parent = path.slice(0, path.lastIndexOf("/"));
      files.mkdirTree(parent);
    }
    files.writeFile(path, bytes.subarray(start, start + size), { canOwn: true });
    header = start + Math.ceil(size / TAR_BLOCK) * TAR_BLOCK;
  }
}

export async function startPython(manifest: Manifest, report: (progress: FromWorker) => void): Promise<Python> {
  let received = 0;
  const archive = (url: string) =>
    download(url, (count) => {
      received += count;
      report({ stage: "download", share: received / manifest.bytes });
    });
  const { runtime } = manifest;
  const [{ loadPyodide }, emscripten, { RE2JS }, wasm, stdlib, ...packages] = await Promise.all([
    import(`${runtime}/pyodide.js`),
    import(`${runtime}/pyodide.asm.js`),
    import(`${runtime}/re2js.js`),
    archive(`${runtime}/wasm.bin`),
    archive(`${runtime}/stdlib.bin`),
    archive(`${runtime}/libraries.bin`),
    archive(`${manifest.static}/kajitori.bin`),
  ]);
  report({ stage: "python" });
  // Pyodide takes these two files only from URLs. The worker fetches nothing else from now on.
  const unpacked = new Map([
    [`${runtime}/pyodide.asm.wasm`, new Response(wasm, { headers: { "Content-Type": "application/wasm" } })],
    [`${runtime}/python_stdlib.zip`, new Response(stdlib)],
  ]);
  globalThis.fetch = async (url) => unpacked.get(String(url)) ?? Response.error();
  const python = await loadPyodide({
    indexURL: runtime,
    packageBaseUrl: runtime,
    lockFileContents: manifest.lock,
    createPyodideModule: emscripten.default,
    jsglobals: {},
    fsInit(files: FileSystem, { sitePackages }: { sitePackages: string }) {
      for (const each of packages) unpack(each, files, sitePackages);
    },
  });
  python.registerJsModule("re2js", { RE2JS });
  return python;
}
