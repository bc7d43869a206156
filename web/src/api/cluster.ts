/** The facts that every view needs: the user, the kinds, and whether the cluster can be reached. */
import { signal } from "@preact/signals";
import { href, param } from "../lib/router";
import { IS_PLAYGROUND } from "../lib/site";
import { call, type Problem, problemOf, signedOut } from "./http";
import { connect } from "./live";
import type { About, Kind, Ref } from "./types";
import { recoveries, sleep, untilVisible } from "./use-call";

const PING_MS = 2000;

export const about = signal<About | null>(null);
export const kinds = signal<Kind[]>([]);
export const version = signal("");
export const outage = signal<Problem | null>(null);

export async function loadKinds(): Promise<void> {
  const found = await call("kinds", {});
  if (JSON.stringify(found) !== JSON.stringify(kinds.value)) kinds.value = found;
}

async function check(): Promise<void> {
  try {
    connect();
    version.value = (await call("ping", {})).version;
    if (!about.value || outage.value) [about.value] = await Promise.all([call("about", {}), loadKinds()]);
    if (outage.value) recoveries.value++;
    outage.value = null;
  } catch (error) {
    outage.value = problemOf(error);
  }
}

/** Runs until the token is rejected. */
export async function followCluster(): Promise<void> {
  while (!signedOut.value) {
    await check();
    await sleep(PING_MS);
    await untilVisible();
  }
}

/** `deployments.apps`, `pods`. */
export function resourceOf(kind: Kind): string {
  return kind.group ? `${kind.plural}.${kind.group}` : kind.plural;
}

export function kindOf(resource: string): Kind | undefined {
  return kinds.value.find((kind) => resourceOf(kind) === resource);
}

/** Without an API version, the first kind of this name: discovery lists built-in groups first. */
export function kindNamed(name: string, apiVersion?: string): Kind | undefined {
  const group = apiVersion?.includes("/") ? apiVersion.split("/")[0] : "";
  return kinds.value.find((kind) => kind.kind === name && (apiVersion === undefined || kind.group === group));
}

/** The chosen namespace; empty for all. */
export function namespace(): string {
  return param("namespace") || (about.value?.clusterWide === false ? about.value.namespace : "");
}

/** For views that show exactly one namespace. */
export function oneNamespace(): string {
  return namespace() || (about.value?.namespace ?? "default");
}

export function canWrite(): boolean {
  return about.value?.readOnly === false;
}

/** Whether pods can be reached with a shell or a forwarded port. */
export function canConnect(): boolean {
  return canWrite() && !IS_PLAYGROUND;
}

export function named({ kind, namespace, name }: Ref) {
  return { apiVersion: kind.apiVersion, plural: kind.plural, namespace: kind.namespaced ? namespace : "", name };
}

/** Stands for "no namespace" in a URL. */
export const CLUSTER_SCOPE = "-";

export function objectUrl({ kind, namespace, name }: Ref, tab = ""): string {
  const scope = (kind.namespaced && namespace) || CLUSTER_SCOPE;
  return href(["resources", resourceOf(kind), scope, name, ...(tab ? [tab] : [])]);
}
