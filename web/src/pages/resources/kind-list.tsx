/** The menu of kinds: the common ones by topic, then all others by API group. */

import { useState } from "preact/hooks";
import { kindOf, kinds, resourceOf } from "../../api/cluster";
import type { Kind } from "../../api/types";
import { groupBy, sortedBy } from "../../lib/collections";
import { href } from "../../lib/router";
import { t } from "../../lib/text";
import { KindLink } from "../../parts/object-link";
import { Search } from "../../ui/controls";
import { ALL_KINDS } from "./search";

const TOPICS: [english: string, japanese: string, resources: string[]][] = [
  [
    "Workloads",
    "ワークロード",
    [
      "pods",
      "deployments.apps",
      "replicasets.apps",
      "statefulsets.apps",
      "daemonsets.apps",
      "jobs.batch",
      "cronjobs.batch",
    ],
  ],
  [
    "Networking",
    "ネットワーク",
    ["services", "ingresses.networking.k8s.io", "endpointslices.discovery.k8s.io", "networkpolicies.networking.k8s.io"],
  ],
  [
    "Configuration and storage",
    "設定とストレージ",
    ["configmaps", "secrets", "persistentvolumeclaims", "persistentvolumes", "storageclasses.storage.k8s.io"],
  ],
  ["Cluster", "クラスター", ["nodes", "namespaces", "events"]],
];
const COMMON = new Set(TOPICS.flatMap(([, , resources]) => resources));

export function KindList({ current }: { current: string }) {
  const [search, setSearch] = useState("");
  const word = search.trim().toLowerCase();
  const matches = (kind: Kind) => [...kind.names, kind.group].some((name) => name.includes(word));
  const others = kinds.value.filter((kind) => !COMMON.has(resourceOf(kind)) && matches(kind));
  const isBuiltIn = (group: string) => !group.includes(".") || group.endsWith(".k8s.io");
  const groups = groupBy(
    sortedBy(others, (kind) => `${isBuiltIn(kind.group)} ${kind.group} ${kind.kind}`),
    (kind) => kind.group,
  );
  const group = (title: string, members: Kind[], isOpen: boolean) =>
    members.length > 0 && (
      <details key={title} open={isOpen || word !== "" || members.some((kind) => resourceOf(kind) === current)}>
        <summary>{title}</summary>
        {members.map((kind) => (
          <KindLink key={kind.plural} kind={kind} isCurrent={resourceOf(kind) === current} />
        ))}
      </details>
    );
  return (
    <nav class="sidebar" aria-label={t("Kinds", "リソースの種類")}>
      <Search label={t("Find a kind", "種類を検索")} value={search} onChange={setSearch} />
      <a
        class="all-kinds"
        href={href(["resources", ALL_KINDS])}
        aria-current={current === ALL_KINDS ? "page" : undefined}
      >
        {t("Search all kinds", "すべての種類から検索")}
      </a>
      {TOPICS.map(([english, japanese, resources]) =>
        group(t(english, japanese), resources.flatMap((each) => kindOf(each) ?? []).filter(matches), true),
      )}
      {[...groups].map(([name, members]) => group(name || "core", members, false))}
    </nav>
  );
}
