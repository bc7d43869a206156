/** Shows the result of `kajitori why`. */

import { kindNamed, resourceOf } from "../api/cluster";
import type { Decision, Explanation, Ref } from "../api/types";
import { type Loaded, useCall } from "../api/use-call";
import { count, several, t } from "../lib/text";
import { forThisCluster } from "../ui/controls";
import { HealthMark } from "../ui/health";
import { Notes, Table } from "../ui/layout";
import { Message } from "../ui/message";
import { Finding, notesOf } from "./cause";
import { ObjectLink } from "./object-link";

/** The explanation of an object. A fault can come from other objects, so a healthy one is checked again too. */
export function useWhy(target: Ref, version: string): Loaded<Explanation> {
  const { kind, namespace, name } = target;
  const params = { kind: resourceOf(kind), namespace, name, kubectl: forThisCluster(["kubectl"]) };
  return useCall("why", params, { refresh: version, everyMs: (found) => (found.ok ? 15_000 : 5000) });
}

/** Whether it is about a cordoned node that works, and only cannot be drained. */
export const blocksOnlyDrain = ({ kind, causes, children }: Explanation) =>
  kind === "Node" &&
  children.length === 0 &&
  causes.length > 0 &&
  causes.every((each) => each.check === "blocked-drain");

export function Explained({ found }: { found: Explanation }) {
  const { kind, namespace, name, similar } = found;
  return (
    <div class="explanation">
      <p class="headline">
        <HealthMark health={found.ok ? "ok" : found.state === "broken" ? "bad" : "waiting"} />
        <span class="kind">{kind}</span>
        <ObjectLink kind={kindNamed(kind)} namespace={namespace} name={name} />
        <Message text={t(found.summary, found.ja.summary)} />
        {similar > 0 && (
          <span class="badge">
            {t(`and ${count(similar)} more like it`, `ほかに同じ状態のPodが${count(similar)}個`)}
          </span>
        )}
      </p>
      <div class="below">
        {found.causes.map((cause) => (
          <Finding key={cause.reason + cause.message} cause={cause} />
        ))}
        {found.decision && (
          <Scheduling decision={found.decision} isOpen={found.ok || found.decision.result !== "scheduled"} />
        )}
        {found.children.map((child) => (
          <Explained key={child.name} found={child} />
        ))}
        <Notes notes={notesOf(found)} />
      </div>
    </div>
  );
}

function Scheduling({ decision, isOpen }: { decision: Decision; isOpen: boolean }) {
  const { feasible, nodes, ranking, rejections, nearMisses = [] } = decision;
  const plugins = Object.keys(ranking[0]?.scores ?? {});
  const best = Math.max(1, ...ranking.map((each) => each.total));
  return (
    <details class="decision" open={isOpen}>
      <summary>
        {t(
          `${count(feasible)} of ${several(nodes, "node")} passed the scheduler's filters.`,
          `${count(nodes)}台のノードのうち、${count(feasible)}台がスケジューラーのフィルターを通過しました。`,
        )}
      </summary>
      {rejections.length > 0 && (
        <Table
          head={[t("Filter", "フィルター"), t("Rejected nodes", "除外したノード数"), t("Reasons", "理由")]}
          rows={rejections.map((each) => [each.plugin, count(each.nodes), Object.keys(each.reasons).join(", ")])}
        />
      )}
      {nearMisses.length > 0 && (
        <Table
          head={[t("Nearest misses", "条件に近いノード"), t("Obstacles", "満たしていない条件")]}
          rows={nearMisses.map((miss) => [
            miss.node,
            miss.obstacles.map((each) => t(each.problem, each.ja.problem)).join("; "),
          ])}
        />
      )}
      {plugins.length > 0 && (
        <Table
          head={[
            t("Weighted score", "重み付きスコア"),
            ...ranking.map(({ node }) => (node === decision.node ? `${node} ${t("(chosen)", "（配置先）")}` : node)),
          ]}
          rows={[
            ...plugins.map((plugin) => [plugin, ...ranking.map((each) => each.scores[plugin])]),
            [
              t("Total", "合計"),
              ...ranking.map((each) => (
                <span key={each.node} class="score" style={{ "--share": each.total / best }}>
                  {each.total}
                </span>
              )),
            ],
          ]}
        />
      )}
    </details>
  );
}
