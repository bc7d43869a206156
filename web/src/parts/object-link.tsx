import { objectUrl } from "../api/cluster";
import type { Kind } from "../api/types";

/** Plain text if the kind is not served or the object has no name. */
export function ObjectLink({ kind, namespace, name }: { kind: Kind | undefined; namespace: string; name: string }) {
  return kind && name ? <a href={objectUrl({ kind, namespace, name })}>{name}</a> : <span>{name}</span>;
}
