/** Reads compressed data: the site's archives, shared links and exported work. */

const TAR_BLOCK = 512;

/** The unpacked content of a gzip file. */
export async function download(url: string, onBytes: (count: number) => void): Promise<ArrayBuffer> {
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

/** Null if the text has more than `bytesMax`. Throws if the data is damaged, or not UTF-8. */
export async function inflate(packed: Blob, format: CompressionFormat, bytesMax: number): Promise<string | null> {
  const reader = packed.stream().pipeThrough(new DecompressionStream(format)).getReader();
  const decoder = new TextDecoder("utf-8", { fatal: true });
  let [text, size] = ["", 0];
  for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
    size += piece.value.length;
    if (size > bytesMax) {
      await reader.cancel();
      return null;
    }
    text += decoder.decode(piece.value, { stream: true });
  }
  return text + decoder.decode();
}

/** For the ustar archives of `export.py`, which hold only files. Python's `tarfile` would take seconds. */
export function* filesOf(archive: ArrayBuffer): Generator<[string, Uint8Array<ArrayBuffer>]> {
  const bytes = new Uint8Array(archive);
  const decoder = new TextDecoder();
  const field = (start: number, length: number) =>
    decoder.decode(bytes.subarray(start, start + length)).split("\0")[0] ?? "";
  for (let header = 0; bytes[header];) {
    const path = [field(header + 345, 155), field(header, 100)].filter(Boolean).join("/");
    const [start, size] = [header + TAR_BLOCK, Number.parseInt(field(header + 124, 12), 8)];
    yield [path, bytes.subarray(start, start + size)];
    header = start + Math.ceil(size / TAR_BLOCK) * TAR_BLOCK;
  }
}
