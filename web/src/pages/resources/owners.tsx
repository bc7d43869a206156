/** The tree of owners that an object belongs to, from its topmost owner down to the pods. */
import { useEffect, useState } from "preact/hooks";
import { kindNamed, kindOf, kinds, named, objectUrl, resourceOf } from "../../api/cluster";
import { call } from "../../api/http";
import { fieldIs, type Row, type RowQuery, useManyRows } from "../../api/rows";
import type { Detail, Ref } from "../../api/types";
import { t } from "../../lib/text";
import { Tree } from "../../parts/tree";
import { Card } from "../../ui/layout";

const OWNERS_MAX = 6;
const SIBLING_KINDS_MAX = 12;

/** The kinds below each built-in owner. */
const OWNED: Record<string, string[]> = {
  "deployments.apps": ["replicasets.apps", "pods"],
  "replicasets.apps": ["pods"],
  "statefulsets.apps": ["pods"],
  "daemonsets.apps": ["pods"],
  replicationcontrollers: ["pods"],
  "cronjobs.batch": ["jobs.batch", "pods"],
  "jobs.batch": ["pods"],
  services: ["endpointslices.discovery.k8s.io"],
};
/** Operators usually create these kinds, and those of their own API group. */
const OF_OPERATORS = [
  ...Object.keys(OWNED),
  "pods",
  "configmaps",
  "secrets",
  "persistentvolumeclaims",
  "ingresses.networking.k8s.io",
];

interface Root {
  target: Ref;
  detail: Detail;
}

/** Stops below an owner that is gone or that the user may not read. */
async function topmost(start: Root): Promise<Root> {
  let root = start;
  for (let depth = 0; depth < OWNERS_MAX; depth++) {
    const references = root.detail.object.metadata.ownerReferences ?? [];
    const owner = references.find((each) => each.controller) ?? references[0];
    const kind = owner && kindNamed(owner.kind, owner.apiVersion);
    const target = kind && { kind, namespace: start.target.namespace, name: owner.name };
    const detail = target && (await call("object", named(target)).catch(() => null));
    if (!target || !detail) break;
    root = { target, detail };
  }
  return root;
}

function queriesBelow({ target: { kind, namespace, name }, detail }: Root): RowQuery[] {
  const resource = resourceOf(kind);
  if (resource === "nodes") return [{ kind: kindOf("pods"), fields: fieldIs("spec.nodeName", name) }];
  const labels = resource === "services" ? `kubernetes.io/service-name=${name}` : detail.selector;
  if (Object.hasOwn(OWNED, resource))
    return (OWNED[resource] ?? []).map((each) => ({ kind: kindOf(each), namespace, labels }));
  if (!kind.group.includes(".") || kind.group.endsWith(".k8s.io")) return [];
  const siblings = kinds.value.filter((each) => each.group === kind.group).slice(0, SIBLING_KINDS_MAX);
  return [...siblings, ...OF_OPERATORS.map(kindOf)].map((each) => ({ kind: each, namespace }));
}

export function OwnerTree({ target, detail }: Root) {
  const [root, setRoot] = useState<Root | null>(null);
  // biome-ignore lint/correctness/useExhaustiveDependencies: only other owners change the root
  useEffect(
    () => void topmost({ target, detail }).then(setRoot),
    [JSON.stringify(detail.object.metadata.ownerReferences)],
  );
  const itself = ({ kind, namespace, name }: Ref) => ({ kind, namespace, fields: fieldIs("metadata.name", name) });
  const lists = useManyRows(root ? [itself(root.target), itself(target), ...queriesBelow(root)] : []);
  const roots = lists[0]?.rows ?? [];
  const byId = new Map(lists.flatMap((list) => list.rows).map((row) => [row.id, row]));
  const isNode = root?.target.kind.kind === "Node";
  const rows = [...byId.values()].map((row) =>
    isNode && row.kind.kind === "Pod" ? { ...row, owner: roots[0]?.id ?? "" } : row,
  );
  const label = (row: Row) => (
    <>
      <a href={objectUrl(row)} aria-current={row.id === detail.object.metadata.uid ? "page" : undefined}>
        {row.name}
      </a>
      <span class="muted">{[isNode && row.namespace, brief(row)].filter(Boolean).join(" · ")}</span>
    </>
  );
  return (
    <Card title={isNode ? t("Pods on this node", "このノードのPod") : t("Owners and dependents", "所有関係")}>
      <Tree roots={roots} rows={rows} label={label} />
    </Card>
  );
}

function brief({ kind, cells }: Row): string {
  if (kind.kind === "ReplicaSet") return `${cells[2]}/${cells[0]} · ${cells[4]}`;
  if (kind.kind === "EndpointSlice")
    return cells[2] === "<unset>" ? t("no endpoints", "エンドポイントなし") : `${cells[2]}`;
  return cells.slice(0, kind.kind === "Pod" ? 2 : 1).join(" · ");
}
