import { t } from "../lib/text";
import { named } from "./cluster";
import type { Ref } from "./types";
import { useCall } from "./use-call";

const RECHECK_MS = 30_000;

/**
 * Gives the attributes that disable the button of an action that the user may not take. An action is a verb, or
 * `verb/subresource`. If the review fails, the button stays enabled, and the API server decides.
 */
export function usePermissions<A extends string>(target: Ref, actions: A[]) {
  const { data, error } = useCall("denied", { ...named(target), actions }, { everyMs: RECHECK_MS });
  return (action: A): { disabled: boolean; title?: string } =>
    data?.includes(action)
      ? { disabled: true, title: t("You do not have the permission for this.", "この操作を行う権限がありません。") }
      : { disabled: !data && !error };
}
