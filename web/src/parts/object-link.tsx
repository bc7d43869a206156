import { objectUrl, resourceOf } from "../api/cluster";
import { isUnreadable, notPermitted } from "../api/permissions";
import type { Kind } from "../api/types";
import { href } from "../lib/router";

/** Plain text if the kind is not served, the user may not read it, or the object has no name. */
export function ObjectLink({ kind, namespace, name }: { kind: Kind | undefined; namespace: string; name: string }) {
  if (!kind || !name || isUnreadable(kind, namespace)) return <span>{name}</span>;
  return <a href={objectUrl({ kind, namespace, name })}>{name}</a>;
}

/** Leads to the table of a kind, if the user may read it. */
export function KindLink({ kind, isCurrent }: { kind: Kind; isCurrent?: boolean }) {
  if (isUnreadable(kind))
    return (
      <span class="unreadable" title={notPermitted()}>
        {kind.kind}
      </span>
    );
  return (
    <a href={href(["resources", resourceOf(kind)])} aria-current={isCurrent ? "page" : undefined}>
      {kind.kind}
    </a>
  );
}
