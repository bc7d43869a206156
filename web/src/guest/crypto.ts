/** Hashes and random numbers. */
import { hmac } from "@noble/hashes/hmac.js";
import { md5, sha1 } from "@noble/hashes/legacy.js";
import { sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import type { CHash } from "@noble/hashes/utils.js";
import { type Callback, engine, unavailable } from "./system";

const HASHES = new Map<string, CHash>(Object.entries({ md5, sha1, sha256, sha384, sha512 }));

function hashNamed(name: string): CHash {
  const found = HASHES.get(name.toLowerCase().replace("-", ""));
  if (!found) throw unavailable("the hash {name}", name);
  return found;
}

function digester(state: { update(data: Uint8Array): unknown; digest(): Uint8Array }) {
  return {
    update(data: string, encoding?: BufferEncoding) {
      state.update(Buffer.from(data, encoding));
      return this;
    },
    digest: (encoding?: BufferEncoding) =>
      encoding ? Buffer.from(state.digest()).toString(encoding) : Buffer.from(state.digest()),
  };
}

function getRandomValues<View extends ArrayBufferView>(view: View): View {
  const bytes = new Uint8Array(view.buffer, view.byteOffset, view.byteLength);
  for (let start = 0; start < bytes.length; start += 1 << 16) bytes.set(engine.random(bytes.length - start), start);
  return view;
}

function randomBytes(size: number, done?: Callback): Buffer {
  const bytes = getRandomValues(Buffer.alloc(size));
  if (done) setImmediate(done, null, bytes);
  return bytes;
}

function randomUUID(): string {
  const variant = "89ab"[randomInt(4)];
  return randomBytes(15)
    .toString("hex")
    .replace(/(.{8})(.{4})(.{3})(.{3})/, `$1-$2-4$3-${variant}$4-`);
}

function randomInt(first: number, second?: number): number {
  const [low, high] = second === undefined ? [0, first] : [first, second];
  return low + Number(randomBytes(8).readBigUInt64BE(0) % BigInt(high - low));
}

export default {
  ...{ randomBytes, randomUUID, randomInt, getRandomValues },
  createHash: (name: string) => digester(hashNamed(name).create()),
  createHmac: (name: string, key: string) => digester(hmac.create(hashNamed(name), Buffer.from(key))),
  timingSafeEqual(one: Uint8Array, other: Uint8Array) {
    if (one.length !== other.length) throw new RangeError("Input buffers must have the same byte length");
    return Buffer.compare(one, other) === 0;
  },
  webcrypto: {
    randomUUID,
    getRandomValues,
    subtle: new Proxy({}, { get: () => () => Promise.reject(unavailable("crypto.subtle")) }),
  },
};
