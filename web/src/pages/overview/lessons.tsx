import { useEffect, useState } from "preact/hooks";
import { canWrite, kindOf } from "../../api/cluster";
import { cellOf, useRows } from "../../api/rows";
import { href, param } from "../../lib/router";
import { t } from "../../lib/text";
import { JourneyLink, RunCommand } from "../../parts/run-command";
import { CommandLine, Dialog } from "../../ui/controls";
import { HealthBadge } from "../../ui/health";
import { Icon } from "../../ui/icon";
import { Card } from "../../ui/layout";
import { Loading } from "../../ui/status";
import { type Lesson, type LessonStep, lessons, NAMESPACE, recovery, type Scene, SIMULATED } from "./lesson-plans";
import { restartLesson, type StepRun, savedRun, saveRun } from "./lesson-progress";

const lessonUrl = (lesson: Lesson, step = 0) => href([], { namespace: NAMESPACE, lesson: lesson.id, step });
const listUrl = () => href([], { namespace: "" });
const useSimulatedNodes = () => useRows({ kind: kindOf("nodes"), labels: `${SIMULATED}=true` });

export function Lessons() {
  const lesson = lessons().find((each) => each.id === param("lesson"));
  return lesson ? <OpenLesson lesson={lesson} /> : <LessonList />;
}

function LessonList() {
  const hasRun = useRows({ kind: kindOf("namespaces") }).rows.some((row) => row.name === NAMESPACE);
  const [isCleaning, setCleaning] = useState(false);
  const cleanUp = t("Clean up", "クリーンアップ");
  const button = (
    <button type="button" class="link" onClick={() => setCleaning(true)}>
      {cleanUp}
    </button>
  );
  return (
    <Card title={t("Guided lessons", "レッスン")} aside={hasRun && canWrite() && button}>
      <ol class="lessons">
        {lessons().map((lesson, place) => (
          <li key={lesson.id}>
            <a href={lessonUrl(lesson)} onClick={() => restartLesson(lesson.id)}>
              <span class="number">{place + 1}</span>
              <span>
                <strong>{lesson.title}</strong>
                <small>{lesson.summary}</small>
              </span>
              <Icon name="next" />
            </a>
          </li>
        ))}
      </ol>
      {isCleaning && (
        <Dialog title={cleanUp} onClose={() => setCleaning(false)}>
          <CleanUp />
        </Dialog>
      )}
    </Card>
  );
}

function CleanUp() {
  const recover = recovery(useScene());
  return (
    <>
      <p>
        {t(
          "This deletes the lessons' namespace with everything in it.",
          "レッスン用のNamespaceを、その中のオブジェクトごと削除します。",
        )}
      </p>
      <RunCommand
        danger
        label={t("Delete", "削除")}
        command={{ arguments: ["delete", `namespace/${NAMESPACE}`, "--wait=false"] }}
      />
      {recover && <RunCommand label={t("Recover the failed nodes", "障害中のノードを復旧")} command={recover} />}
    </>
  );
}

function OpenLesson({ lesson }: { lesson: Lesson }) {
  const nodes = useSimulatedNodes();
  const place = lesson.steps[Number(param("step"))] ? Number(param("step")) : 0;
  const step = lesson.steps[place];
  const isLast = place === lesson.steps.length - 1;
  const next: [string, string] = isLast
    ? [t("Finish", "レッスンを終える"), listUrl()]
    : [t("Next step", "次のステップへ"), lessonUrl(lesson, place + 1)];
  let body = step && <Step key={`${lesson.id}/${place}`} lesson={lesson.id} place={place} step={step} next={next} />;
  if (!canWrite() || nodes.rows.length < lesson.nodes)
    body = nodes.synced || nodes.error ? <Requirements /> : <Loading />;
  return (
    <div class="open-lesson">
      <Card title={lesson.title} aside={<a href={listUrl()}>{t("All lessons", "レッスン一覧")}</a>}>
        <ol class="progress">
          {lesson.steps.map((each, number) => (
            <li key={each.task}>
              <a href={lessonUrl(lesson, number)} aria-current={number === place ? "step" : undefined}>
                {t("Step", "ステップ")} {number + 1}
              </a>
            </li>
          ))}
        </ol>
        {body}
      </Card>
    </div>
  );
}

function Requirements() {
  return (
    <>
      <p>
        {t(
          "The lessons need simulated nodes and a dashboard that is not read-only. This command starts both, without root:",
          "レッスンには、模擬ノードと、読み取り専用でないダッシュボードが必要です。次のコマンドで両方を起動できます（root権限は不要です）。",
        )}
      </p>
      <CommandLine words={"kajitori test --nodes 3 -- kajitori dashboard".split(" ")} />
    </>
  );
}

function useScene(): Scene {
  const pods = useRows({ kind: kindOf("pods"), namespace: NAMESPACE, labels: "app=web" });
  const deployments = useRows({ kind: kindOf("deployments.apps"), namespace: NAMESPACE });
  const nodes = useSimulatedNodes();
  const [startedAt] = useState(Date.now());
  return {
    pods: pods.rows
      .filter((pod) => pod.health === "ok")
      .map((pod) => ({ name: pod.name, node: cellOf(pod, pods.columns, "Node") })),
    isRolledOut: deployments.rows.some((row) => row.name === "web" && row.health === "ok"),
    failedNodes: nodes.rows.filter((node) => node.health === "bad").map((node) => node.name),
    startedAt,
  };
}

function Step(props: { lesson: string; place: number; step: LessonStep; next: [text: string, url: string] }) {
  const { lesson, place, step, next } = props;
  const scene = useScene();
  const [saved] = useState(() => savedRun(lesson, place));
  const [run, setRun] = useState<StepRun | null>(saved);
  const [hasSucceeded, setSucceeded] = useState(saved !== null);
  const command = run?.command ?? step.command(scene);
  const before = run?.before;
  const isDone = run !== null && hasSucceeded && (run.isDone || step.isDone(scene, run.before));
  useEffect(() => {
    if (run && isDone && !run.isDone) setRun({ ...run, isDone });
    if (run && hasSucceeded) saveRun(lesson, place, { ...run, isDone });
  }, [lesson, place, run, hasSucceeded, isDone]);
  return (
    <>
      <p>{step.task}</p>
      {command ? (
        <RunCommand
          command={command}
          label={t("Run", "実行")}
          hasSucceeded={saved !== null}
          onStart={() => setRun({ command, before: scene, isDone: false })}
          onSuccess={() => setSucceeded(true)}
        >
          <div class="outcome" aria-live="polite">
            {before && isDone ? (
              <>
                <p>{step.outcome}</p>
                {step.write && <JourneyLink {...step.write(before)} />}
                {step.link && (
                  <a class="onward" href={step.link[1]}>
                    {step.link[0]} <Icon name="arrow" />
                  </a>
                )}
                <a class="button primary" href={next[1]}>
                  {next[0]}
                </a>
              </>
            ) : (
              <HealthBadge health="waiting" text={t("The cluster is at work…", "クラスターが処理しています…")} />
            )}
          </div>
        </RunCommand>
      ) : (
        <p class="muted">{t("Complete the previous step first.", "先に前のステップを完了してください。")}</p>
      )}
    </>
  );
}
