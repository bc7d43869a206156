/** The streams of the module `fs`. */
import { Readable, Writable } from "node:stream";
import * as files from "./files";
import { later } from "./loop";
import { unavailable } from "./system";

export class ReadStream extends Readable {
  constructor(
    readonly path: files.Path,
    {
      encoding,
      start,
      end = Number.POSITIVE_INFINITY,
    }: { encoding?: BufferEncoding; start?: number; end?: number } = {},
  ) {
    super({
      encoding,
      construct(done) {
        later(() => files.find(path, "open", "-") && this.emit("open"), done);
      },
      read() {
        this.push(files.readBytes(path).subarray(start, end + 1));
        this.push(null);
      },
    });
  }

  close(): void {
    this.destroy();
  }
}

export class WriteStream extends Writable {
  constructor(
    readonly path: files.Path,
    { flags = "w" }: { flags?: string } = {},
  ) {
    if (!/^[aw]/.test(flags)) throw unavailable("the flag {name}", flags);
    super({
      construct: (done) => later(() => files.writeBytes(path, Buffer.alloc(0), flags), done),
      write: (chunk, _encoding, done) => later(() => files.writeBytes(path, chunk, "a"), done),
    });
  }

  close(): void {
    this.end();
  }
}
