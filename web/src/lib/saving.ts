/** A browser may still be reading the content for a while after the click. */
const KEPT_MS = 60_000;

/** Lets the browser save it as a download. */
export function saveFile(name: string, content: Blob): void {
  const url = URL.createObjectURL(content);
  Object.assign(document.createElement("a"), { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), KEPT_MS);
}
