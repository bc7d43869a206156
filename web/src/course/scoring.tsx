/** The learner's scoring function, which the playground's scheduler calls. */

import { useCallback } from "preact/hooks";
import { call, newProblem } from "../api/http";
import { useAction } from "../api/use-action";
import { useCall } from "../api/use-call";
import { t } from "../lib/text";
import { Code } from "../ui/code";
import { HealthBadge } from "../ui/health";
import { Scroller, Table } from "../ui/layout";
import { ProblemNote } from "../ui/status";
import { scoringDraft as draft } from "./progress";

export function Scoring({ lesson, start }: { lesson: string; start: string }) {
  const source = (draft.value[0] === start ? draft.value[1] : undefined) ?? start;
  const edit = useCallback(
    (text: string) => {
      draft.value = [start, text];
    },
    [start],
  );
  const installing = useAction();
  const { data } = useCall("scoring", {}, { everyMs: 1000, refresh: installing.isBusy });
  const decisions = data?.decisions ?? [];
  const nodes = [...new Set(decisions.flatMap((each) => Object.keys(each.scores)))].sort();
  const problem = installing.problem ?? (data?.error ? newProblem(400, data.error) : null);
  return (
    <section class="widget scoring">
      <Code label={t("Scoring function in Python", "Pythonのスコア関数")} text={source} onChange={edit} plain />
      <div class="buttons">
        <button type="button" onClick={() => installing.run(() => call("installScoring", { lesson, source }))}>
          {t("Install in the scheduler", "スケジューラーにインストール")}
        </button>
        {data?.source === source ? (
          <HealthBadge health="ok" text={t("In use", "使用中")} />
        ) : (
          <HealthBadge health="done" text={t("Not installed", "未インストール")} />
        )}
      </div>
      {problem && <ProblemNote problem={problem} />}
      {decisions.length > 0 && (
        <Scroller label={t("The scores of your function", "関数が返したスコア")}>
          <Table
            head={["Pod", ...nodes]}
            rows={decisions.map(({ pod, scores }) => [
              `…${pod.slice(-5)}`,
              ...nodes.map((node) => scores[node] ?? "–"),
            ])}
          />
        </Scroller>
      )}
    </section>
  );
}
