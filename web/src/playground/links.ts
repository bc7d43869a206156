/** A file as a link. It is in the fragment, which a browser sends to no server. */
import { inflate } from "../lib/archives";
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

/** Null if the value is too long. Throws if it is damaged, or not text. */
export async function textOf(manifest: string): Promise<string | null> {
  if (manifest.length > LINK_MAX) return null;
  const packed = Uint8Array.from(atob(manifest.replaceAll("-", "+").replaceAll("_", "/")), (each) =>
    each.charCodeAt(0),
  );
  return await inflate(new Blob([packed]), "deflate", MANIFEST_BYTES_MAX);
}
