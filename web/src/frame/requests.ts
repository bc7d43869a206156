/** The page's `fetch` and `XMLHttpRequest`, on the simulated network. */
import { fromBase64 } from "../lib/bytes";
import { ask, report, serialize } from "./pane";

export async function fetch(input: RequestInfo | URL, options?: RequestInit): Promise<Response> {
  const request = await serialize(input, options);
  options?.signal?.throwIfAborted();
  const aborted = new Promise<never>((_, reject) =>
    options?.signal?.addEventListener("abort", () => reject(options.signal?.reason)),
  );
  const received = await Promise.race([ask({ op: "fetch", request }), aborted]);
  const { status, statusText, headers, body, url, redirected } = received;
  if (received.fault) throw new TypeError("Failed to fetch");
  const response = new Response(body ? fromBase64(body) : null, { status, statusText, headers });
  return Object.defineProperties(response, { url: { value: url }, redirected: { value: redirected } });
}

export class XMLHttpRequest extends EventTarget {
  static readonly DONE = 4;
  readyState = 0;
  status = 0;
  statusText = "";
  responseType = "";
  responseText = "";
  response: unknown = null;
  withCredentials = false;
  onloadend = null;
  private target = { method: "GET", url: "" };
  private readonly sent = new Headers();
  private received = new Headers();
  private readonly controller = new AbortController();

  open(method: string, url: string, isAsync = true): void {
    if (!isAsync) report("unavailable", "XMLHttpRequest.open(…, false)");
    this.target = { method, url };
    this.readyState = 1;
  }

  setRequestHeader(name: string, value: string): void {
    this.sent.append(name, value);
  }

  getResponseHeader(name: string): string | null {
    return this.received.get(name);
  }

  getAllResponseHeaders(): string {
    return [...this.received].map(([name, value]) => `${name}: ${value}\r\n`).join("");
  }

  abort(): void {
    this.controller.abort();
  }

  send(body?: BodyInit): void {
    this.load(body).then(
      () => this.finish("load"),
      () => this.finish(this.controller.signal.aborted ? "abort" : "error"),
    );
  }

  private async load(body?: BodyInit): Promise<void> {
    const { method, url } = this.target;
    const response = await fetch(url, {
      method,
      headers: this.sent,
      body: body || null,
      signal: this.controller.signal,
    });
    this.status = response.status;
    this.statusText = response.statusText;
    this.received = response.headers;
    this.responseText = await response.clone().text();
    const readers: Record<string, "json" | "blob" | "arrayBuffer"> = {
      json: "json",
      blob: "blob",
      arraybuffer: "arrayBuffer",
    };
    this.response = await response[readers[this.responseType] ?? "text"]().catch(() => null);
  }

  private finish(outcome: string): void {
    this.readyState = XMLHttpRequest.DONE;
    for (const name of ["readystatechange", outcome, "loadend"]) {
      this.addEventListener(name, (event) => Reflect.get(this as object, `on${name}`)?.call(this, event), {
        once: true,
      });
      this.dispatchEvent(new Event(name));
    }
  }
}
