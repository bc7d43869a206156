/** The URL is the state of the view: path segments choose it, and the query holds its settings. */
import { signal } from "@preact/signals";

export type Query = Record<string, string | number | undefined>;

const current = signal(new URL(location.href));
const sync = () => {
  current.value = new URL(location.href);
};
addEventListener("popstate", sync);

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function segments(): string[] {
  return current.value.pathname.split("/").filter(Boolean).map(decoded);
}

export function param(name: string): string {
  return current.value.searchParams.get(name) ?? "";
}

function joined(path: string, query: Query): string {
  const given = Object.entries(query).flatMap(([name, value]) => (value ? [[name, String(value)]] : []));
  return given.length > 0 ? `${path}?${new URLSearchParams(given)}` : path;
}

/** The URL of a view. The chosen namespace is kept unless `query` names one. */
export function href(parts: readonly (string | number)[], query: Query = {}): string {
  return joined(`/${parts.map(encodeURIComponent).join("/")}`, { namespace: param("namespace"), ...query });
}

/** The URL of this view with other settings. */
export function here(query: Query): string {
  return joined(current.value.pathname, { ...Object.fromEntries(current.value.searchParams), ...query });
}

export function navigate(url: string): void {
  history.pushState(null, "", url);
  sync();
}

export function setParams(query: Query): void {
  replace(here(query));
}

/** Changes the view without an entry in the browser's history. */
export function replace(url: string): void {
  current.value = new URL(url, location.href);
  try {
    history.replaceState(null, "", url);
  } catch {
    // Safari and Firefox limit the rate of these calls, which a dragged slider exceeds.
  }
}

addEventListener("click", (event) => {
  const link = event.target instanceof Element ? event.target.closest("a") : null;
  const isPlain = !(event.ctrlKey || event.metaKey || event.shiftKey || event.altKey || event.button);
  if (isPlain && link?.getAttribute("href")?.startsWith("/") && !link.target) {
    event.preventDefault();
    navigate(link.href);
  }
});
