/** Where the page runs: served by `kajitori dashboard`, or as the static site of the playground. */
import { TranslatedError } from "./text";

export const IS_PLAYGROUND = "playground" in document.documentElement.dataset;

/** The directory of the page. The playground works below any path. */
export const BASE = IS_PLAYGROUND ? new URL(".", location.href).pathname : "/";

export const ICON = new URL("icon.svg", import.meta.url).href;

export const siteUrl = (path: string) => BASE + path.split("/").map(encodeURIComponent).join("/");

/** The network or the server has failed, so a later attempt may succeed. */
export class Unreachable extends TranslatedError {}

/** A teacher's file, which `index` lists. */
export async function fetchFromSite(path: string, index: string): Promise<Blob> {
  const unreachable = () => {
    throw new Unreachable(
      `${path}: cannot be loaded: check the network`,
      `${path}: 読み込めません。ネットワークを確認してください`,
    );
  };
  const response = await fetch(siteUrl(path), { cache: "no-cache" }).catch(unreachable);
  if (response.status >= 500) unreachable();
  const failure = `${path}: HTTP ${response.status}`;
  if (!response.ok)
    throw new TranslatedError(
      `${failure}: check its name in ${index}`,
      `${failure}: ${index}に書いた名前を確認してください`,
    );
  return response.blob().catch(unreachable);
}

/** The names in a list that a teacher may have edited. A name that begins with `#` is listed as `./#NAME`. */
export async function readIndex(path: string): Promise<string[]> {
  const bytes = new Uint8Array(await (await fetchFromSite(path, "the site")).arrayBuffer());
  const text = new TextDecoder(bytes[0] === 0xff ? "utf-16le" : "utf-8").decode(bytes);
  // Windows PowerShell's `>>` appends UTF-16 to any file.
  const lines = text.replaceAll("\0", "").split(/[\r\n]/);
  return lines
    .map((line) => line.trim())
    .filter((line) => line && !line.startsWith("#"))
    .map((line) => line.replace(/^\.\//, ""));
}
