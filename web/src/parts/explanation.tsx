/** Shows the result of `kajitori why`. */
import { kindNamed } from "../api/cluster";
import type { Decision, Explanation, Ref } from "../api/types";
import { useCall } from "../api/use-call";
import { count, several, t } from "../lib/text";
import { HealthMark } from "../ui/health";
import { Notes, Table } from "../ui/layout";
import { Await } from "../ui/status";
import { ObjectLink } from "./object-link";
import { Reason } from "./reasons";

const CATEGORIES: Record<string, string> = {
  scheduling: "スケジューリング",
  image: "イメージ",
  volume: "ボリューム",
  config: "設定",
  probe: "Probe",
  device: "デバイス",
  network: "ネットワーク",
  crash: "クラッシュ",
  node: "ノード",
  quota: "クォータ",
  admission: "アドミッション",
  workload: "ワークロード",
};

export function Why({ target, version }: { target: Ref; version: string }) {
  const params = { kind: target.kind.kind, namespace: target.namespace, name: target.name };
  const result = useCall("why", params, { refresh: version, everyMs: (found) => (found.ok ? 0 : 5000) });
  return <Await result={result}>{(found) => <Explained found={found} />}</Await>;
}

function Explained({ found }: { found: Explanation }) {
  const { kind, namespace, name, similar } = found;
  return (
    <div class="explanation">
      <p class="headline">
        <HealthMark health={found.ok ? "ok" : found.causes.length > 0 ? "bad" : "waiting"} />
        <span class="kind">{kind}</span>
        <ObjectLink kind={kindNamed(kind)} namespace={namespace} name={name} />
        <span lang="en">{found.summary}</span>
        {similar > 0 && (
          <span class="badge">
            {t(`and ${count(similar)} more like it`, `ほかに同じ状態のPodが${count(similar)}個`)}
          </span>
        )}
      </p>
      <div class="below">
        {found.causes.map((cause) => (
          <div class="cause" key={cause.reason + cause.message}>
            <p>
              <strong>{cause.reason}</strong>{" "}
              <span class="badge">{t(cause.category, CATEGORIES[cause.category] ?? cause.category)}</span>
            </p>
            <Reason reason={cause.reason} message={cause.message} />
            <Fix text={cause.fix} />
          </div>
        ))}
        {found.decision && (
          <Scheduling decision={found.decision} isOpen={found.ok || found.decision.result !== "scheduled"} />
        )}
        {found.children.map((child) => (
          <Explained key={child.name} found={child} />
        ))}
        <Notes notes={found.notes} />
      </div>
    </div>
  );
}

export function Fix({ text }: { text: string }) {
  if (!text) return null;
  return (
    <p class="fix">
      <strong>{t("Fix", "対処")}</strong>
      <span lang="en">
        {text.split("`").map((piece, place) => (place % 2 ? <code key={piece}>{piece}</code> : piece))}
      </span>
    </p>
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
          rows={nearMisses.map((miss) => [miss.node, miss.obstacles.map((each) => each.problem).join("; ")])}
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
