/** The lower half of the diagram: the nodes with their pods. */
import { useMemo } from "preact/hooks";
import { kindOf, namespace, objectUrl, outage } from "../../api/cluster";
import { cellOf, isUnhealthy, type Row, useRows } from "../../api/rows";
import type { Change } from "../../api/types";
import { groupBy, naturalKey, sortedBy } from "../../lib/collections";
import { href } from "../../lib/router";
import { count, several, t } from "../../lib/text";
import { kindText } from "../../parts/glossary";
import { ObjectLink } from "../../parts/object-link";
import { HealthMark, healthText } from "../../ui/health";
import { Icon } from "../../ui/icon";
import { ProblemNote } from "../../ui/status";
import { Wire } from "./control-plane";
import { StopButton } from "./stop-button";

const NODES_MAX = 12;
/** Up to this many pods of a node are shown with their names, the unhealthy ones first, and up to PODS_MAX as symbols. */
const NAMED_MAX = 7;
const PODS_MAX = 40;
/** In a low window, more names would push the nodes behind the terminal. */
const [NAMED_IN_LOW_WINDOW_MAX, LOW_WINDOW_PX] = [3, 800];

export function Nodes({ latest }: { latest: Change | undefined }) {
  const nodes = useRows({ kind: kindOf("nodes") });
  const pods = useRows({ kind: kindOf("pods"), namespace: namespace() });
  const byNode = useMemo(() => groupBy(pods.rows, (pod) => cellOf(pod, pods.columns, "Node")), [pods]);
  const known = new Map(nodes.rows.map((node) => [node.name, node]));
  // A user who may not list nodes still sees those of their own pods.
  const names = [...new Set([...known.keys(), ...byNode.keys()])].filter(Boolean);
  const rank = (name: string) =>
    names.length > NODES_MAX ? `${known.get(name)?.health !== "bad"}${!byNode.has(name)}` : "";
  const more = count(names.length - NODES_MAX);
  const unplaced = byNode.get("");
  return (
    <section class={outage.value ? "nodes outdated" : "nodes"}>
      <Wire name="kubelet" latest={latest} />
      <h2>{outage.value ? t("Nodes (last known state)", "ノード（最後に取得した状態）") : t("Nodes", "ノード")}</h2>
      <p class="muted">{kindText(kindOf("nodes"))}</p>
      {pods.error?.code === 403 && <ProblemNote problem={pods.error} />}
      <ul class="node-list">
        {sortedBy(names, (name) => rank(name) + naturalKey(name))
          .slice(0, NODES_MAX)
          .map((name) => {
            const node = known.get(name);
            const status = node && cellOf(node, nodes.columns, "Status");
            const own = byNode.get(name) ?? [];
            return (
              <li key={name} class={`node ${node?.health}`}>
                <div class="headline">
                  <HealthMark health={node?.health ?? ""} />
                  <ObjectLink kind={node?.kind} namespace="" name={name} />
                  <span class="muted">{t(several(own.length, "pod"), `Pod ${count(own.length)}個`)}</span>
                </div>
                {status && status !== "Ready" && <p class="muted">{status}</p>}
                <Pods pods={own} node={name} />
                {status && <StopButton component="kubelet" node={name} runs={status.startsWith("Ready")} />}
              </li>
            );
          })}
        {unplaced && (
          <li class="node unplaced">
            <div class="headline">
              <Icon name="dots" />
              <a href={href(["why"])}>{t("Waiting for a node", "ノードの割り当て待ち")}</a>
              <span class="muted">{count(unplaced.length)}</span>
            </div>
            <Pods pods={unplaced} node="Pending" />
          </li>
        )}
      </ul>
      {names.length > NODES_MAX && (
        <a href={href(["resources", "nodes"])}>{t(`${more} more nodes`, `ほか${more}台のノード`)}</a>
      )}
      {nodes.synced && names.length === 0 && (
        <p>{t("This cluster has no nodes.", "このクラスターにはノードがありません。")}</p>
      )}
    </section>
  );
}

function urgency(pod: Row): number {
  if (pod.health === "bad") return 0;
  return isUnhealthy(pod.health) ? 1 : 2;
}

function Pods({ pods, node }: { pods: Row[]; node: string }) {
  const namedMax = innerHeight < LOW_WINDOW_PX ? NAMED_IN_LOW_WINDOW_MAX : NAMED_MAX;
  const shown = sortedBy(pods, (pod) => `${urgency(pod)}${pod.name}`).slice(0, PODS_MAX);
  // However full the node is, the names go to the pods that need attention.
  const isNamed = (pod: Row, place: number) => place < namedMax && (pods.length <= namedMax || isUnhealthy(pod.health));
  return (
    <ul class="pods">
      {shown.map((pod, place) => (
        <li key={pod.id} class={isNamed(pod, place) ? "named" : ""}>
          <a
            class={`pod ${pod.health}`}
            href={objectUrl(pod)}
            title={`${pod.namespace}/${pod.name}`}
            aria-label={`${pod.name}: ${healthText(pod.health)}`}
          >
            <HealthMark health={pod.health} />
            {isNamed(pod, place) && <span class="name">{pod.name}</span>}
          </a>
        </li>
      ))}
      {pods.length > PODS_MAX && (
        <li>
          <a class="pod" href={href(["resources", "pods"], { q: node })}>
            +{count(pods.length - PODS_MAX)}
          </a>
        </li>
      )}
    </ul>
  );
}
