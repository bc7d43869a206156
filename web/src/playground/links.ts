/** A file as a link. It is in the fragment, which a browser sends to no server. */
import { href } from "../lib/router";

export const LINK_MAX = 16_000;
export const MANIFEST_BYTES_MAX = 100_000;

/** Empty if the text is too long. */
export async function linkTo(name: string, text: string): Promise<string> {
  const plain = new Blob([text]);
  if (plain.size > MANIFEST_BYTES_MAX) return "";
  const packed = await new Response(plain.stream().pipeThrough(new CompressionStream("deflate"))).arrayBuffer();
  const base64 = btoa(Array.from(new Uint8Array(packed), (byte) => String.fromCharCode(byte)).join(""));
  const manifest = base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
  const link = new URL(href([], { namespace: "", file: name, manifest }), location.href).href;
  return link.length <= LINK_MAX ? link : "";
}

/** Throws if the value is damaged, too long, or not text. */
export async function textOf(manifest: string): Promise<string> {
  if (manifest.length > LINK_MAX) throw new RangeError("the link is too long");
  const packed = Uint8Array.from(atob(manifest.replaceAll("-", "+").replaceAll("_", "/")), (each) =>
    each.charCodeAt(0),
  );
  let size = 0;
  const bound = new TransformStream<Uint8Array, Uint8Array>({
    transform(piece, output) {
      size += piece.length;
      if (size > MANIFEST_BYTES_MAX) throw new RangeError("the manifest is too long");
      output.enqueue(piece);
    },
  });
  const plain = new Blob([packed]).stream().pipeThrough(new DecompressionStream("deflate")).pipeThrough(bound);
  return new TextDecoder("utf-8", { fatal: true }).decode(await new Response(plain).arrayBuffer());
}
