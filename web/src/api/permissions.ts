import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { IS_PLAYGROUND } from "../lib/site";
import { t } from "../lib/text";
import { about, named, oneNamespace } from "./cluster";
import type { Kind, Ref } from "./types";
import { useCall } from "./use-call";

const RECHECK_MS = 30_000;

/**
 * Gives the attributes that disable the button of an action that the user may not take. An action is a verb, or
 * `verb/subresource`. A button is enabled only after a review has allowed it.
 */
export function usePermissions<A extends string>(target: Ref, actions: A[]) {
  const { data, error } = useCall("denied", { ...named(target), actions }, { everyMs: RECHECK_MS });
  return (action: A): { disabled: boolean; title?: string } => {
    if (data?.includes(action)) return { disabled: true, title: notPermitted() };
    if (error)
      return { disabled: true, title: t("Your permission could not be checked.", "権限を確認できませんでした。") };
    return { disabled: !data };
  };
}

export const notPermitted = () => t("You do not have the permission for this.", "この操作を行う権限がありません。");

/** What the user may read in one namespace; see `readable` in `kajitori/dashboard/permissions.py`. */
const reviewed = signal<{ namespace: string; rules: ReadonlySet<string> } | null>(null);

/** Keeps `isUnreadable` up to date for the chosen namespace. */
export function useReadableKinds(): void {
  const namespace = oneNamespace();
  const { data } = useCall("readable", about.value && !IS_PLAYGROUND ? { namespace } : null, { everyMs: RECHECK_MS });
  useEffect(() => {
    reviewed.value = data ? { namespace, rules: new Set(data) } : null;
  }, [data, namespace]);
}

/** Whether the user is known to lack the permission, so that a link would only lead to an error. */
export function isUnreadable({ group, plural, namespaced }: Kind, namespace = oneNamespace()): boolean {
  const known = reviewed.value;
  if (!known || (namespaced && namespace !== known.namespace)) return false;
  return ![`${group}/${plural}`, `${group}/*`, `*/${plural}`, "*/*"].some((each) => known.rules.has(each));
}
