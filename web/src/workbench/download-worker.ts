/** Fetches one URL. As a worker from a file, it is not under the page's policy, which allows no other site. */

export type Download = { text: string } | { status: number } | { failure: "size" | "timeout" | "blocked" };

const BYTES_MAX = 4 << 20;
const TIMEOUT_MS = 30_000;

async function download(url: string): Promise<Download> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  try {
    const response = await fetch(url, {
      credentials: "omit",
      referrerPolicy: "no-referrer",
      cache: "no-cache",
      signal,
    });
    if (!response.ok || !response.body) return { status: response.status };
    const reader = response.body.getReader();
    const pieces = [];
    let bytes = 0;
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
      bytes += piece.value.length;
      if (bytes > BYTES_MAX) return { failure: "size" };
      pieces.push(piece.value);
    }
    return { text: await new Blob(pieces).text() };
  } catch {
    return { failure: signal.aborted ? "timeout" : "blocked" };
  }
}

addEventListener("message", async ({ data }) => postMessage(await download(data)));
