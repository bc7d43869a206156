/** The URL is the state of the view: path segments choose it, and the query holds its settings. */
import { computed, type ReadonlySignal, signal } from "@preact/signals";
import { IS_PLAYGROUND } from "./site";

export type Query = Record<string, string | number | undefined>;

/** A new URL costs the browser more than the view does, so it follows typed text only after this pause. */
const TYPING_PAUSE_MS = 400;

/** A file server knows no views, so the playground keeps their paths and queries in the fragment. */
const PREFIX = IS_PLAYGROUND ? "#" : "";

function viewOf(address: string): URL {
  const url = new URL(address, location.href);
  return IS_PLAYGROUND ? new URL(`${url.origin}/${url.hash.replace(/^#\/*/, "")}`) : url;
}

const current = signal(viewOf(location.href));
/** The kubeconfig's context; empty for the one that the dashboard began with. Changing it loads the page again. */
export const CONTEXT = current.peek().searchParams.get("context") ?? "";
/** A component that reads one part of the URL is not rendered again when another one changes. */
const pathname = computed(() => current.value.pathname);
const params = new Map<string, ReadonlySignal<string>>();
/** Set while the browser's URL is behind `current`. */
let typingTimer: number | undefined;

function endTyping(): void {
  clearTimeout(typingTimer);
  typingTimer = undefined;
}

function sync(): void {
  endTyping();
  current.value = viewOf(location.href);
}
addEventListener("popstate", sync);

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function segments(): string[] {
  return pathname.value.split("/").filter(Boolean).map(decoded);
}

export function param(name: string): string {
  const found = params.get(name) ?? computed(() => current.value.searchParams.get(name) ?? "");
  params.set(name, found);
  return found.value;
}

function joined(path: string, query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  return PREFIX + (given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path);
}

/** The URL of a view. The context and the chosen namespace are kept unless `query` names others. */
export function href(parts: readonly (string | number)[], query: Query = {}): string {
  return joined(`/${parts.map(encodeURIComponent).join("/")}`, {
    context: CONTEXT,
    namespace: param("namespace"),
    ...query,
  });
}

/** The URL of this view with other settings. */
export function here(query: Query): string {
  return joined(current.value.pathname, { ...Object.fromEntries(current.value.searchParams), ...query });
}

export function navigate(url: string): void {
  if (typingTimer) showUrl();
  history.pushState(null, "", url);
  sync();
}

export function setParams(query: Query): void {
  replace(here(query));
}

/** The same for text that is being typed. */
export function typeParams(query: Query): void {
  current.value = viewOf(here(query));
  endTyping();
  typingTimer = setTimeout(showUrl, TYPING_PAUSE_MS);
}

/** Changes the view without an entry in the browser's history. */
export function replace(url: string): void {
  current.value = viewOf(url);
  showUrl();
}

function showUrl(): void {
  endTyping();
  try {
    const view = current.peek();
    history.replaceState(null, "", IS_PLAYGROUND ? `#${view.pathname}${view.search}` : view);
  } catch {
    // Safari and Firefox limit the rate of these calls, which a dragged slider exceeds.
  }
}

addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const isPlain = !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.button);
  if (isPlain && link?.getAttribute("href")?.startsWith(`${PREFIX}/`) && !link.target) {
    event.preventDefault();
    navigate(link.href);
  }
});
