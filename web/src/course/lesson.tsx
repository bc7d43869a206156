/** One lesson: its start page, or its steps. */

import { useEffect, useState } from "preact/hooks";
import { canWrite } from "../api/cluster";
import type { Lesson, LessonStep, LessonSummary } from "../api/course-types";
import { call } from "../api/http";
import { useAction } from "../api/use-action";
import { useCall } from "../api/use-call";
import { isExamRunning } from "../lib/exam";
import { href, navigate } from "../lib/router";
import { IS_PLAYGROUND } from "../lib/site";
import { t } from "../lib/text";
import { confirmed } from "../ui/confirmation";
import { CommandLine } from "../ui/controls";
import { Await, ProblemNote } from "../ui/status";
import { ExportReminder } from "../work/reminder";
import { showPane, showsEditor, showsTerminal } from "../workbench";
import { scoringProblem } from "./attempt";
import { openFiles, restoreFiles } from "./files";
import { completed, firstSteps, leaveLesson, progress, recordSolved, shown, solvedSteps } from "./progress";
import { Line, Pictures, Prose } from "./prose";
import { rememberHeading } from "./site-lessons";
import { Step } from "./step";
import { type Mark, NamespaceNote, pageOf, StepList } from "./step-list";
import { TimedSteps } from "./timed";

const hasFiles = (step: LessonStep) => Object.keys(step.files).length > 0;

function begin(lesson: Lesson, run: string): void {
  const { name, namespace, steps, minutes, isTimed, hasFolder } = lesson;
  const endsAt = Date.now() + minutes * 60_000;
  const attempt = isTimed ? { lesson: name, steps: steps.length, endsAt, provisional: [] } : undefined;
  leaveLesson();
  rememberHeading(lesson);
  progress.value = { run, step: 0, memory: {}, folder: hasFolder ? namespace : undefined, attempt };
  scoringProblem.value = null;
  showsTerminal.value = true;
  for (const step of isTimed ? steps : steps.slice(0, 1)) openFiles(step);
  // If two steps give the same file, the first one counts.
  if (isTimed) restoreFiles(Object.assign({}, ...steps.toReversed().map((step) => step.files)));
  showsEditor.value = steps[0] !== undefined && hasFiles(steps[0]);
  showPane("lesson");
  navigate(pageOf(lesson));
}

/** Starting a lesson deletes the objects of the one that is running, so that needs the learner's consent. */
async function agreesToStart(isAgain: boolean): Promise<boolean> {
  const { run, attempt } = progress.value;
  if (isAgain)
    return await confirmed({
      title: t("Start this lesson again?", "このレッスンをやり直しますか？"),
      text: t(
        "This deletes the lesson's objects, and returns to its first step. Your files are kept.",
        "このレッスンのオブジェクトを削除して、最初のステップに戻ります。ファイルは残ります。",
      ),
      label: t("Delete and start again", "削除してやり直す"),
    });
  if (isExamRunning.value)
    return await confirmed({
      title: t("End your timed attempt?", "制限時間付きの演習を終了しますか？"),
      text: t(
        "Your attempt is still running. Starting this lesson ends it with the points that you have so far, and deletes its objects.",
        "制限時間付きの演習の途中です。このレッスンを始めると、演習はここまでの得点で終了し、そのオブジェクトは削除されます。",
      ),
      label: t("End the attempt", "演習を終了する"),
    });
  if (!run || attempt?.met) return true;
  return await confirmed({
    title: t("Leave the running lesson?", "実行中のレッスンを中断しますか？"),
    text: t(
      "Starting this lesson deletes the objects of the one that is running. Your files and finished steps are kept.",
      "このレッスンを始めると、実行中のレッスンのオブジェクトは削除されます。ファイルと完了したステップの記録は残ります。",
    ),
    label: t("Leave it", "中断する"),
  });
}

function finish(lesson: Lesson, next: LessonSummary | undefined): void {
  completed.value = [...new Set([...completed.value, lesson.name])];
  shown.value = next?.name ?? "";
}

export function LessonView({ name, next }: { name: string; next: LessonSummary | undefined }) {
  const [loads, setLoads] = useState(0);
  /** The run that was started here, which the last result of the call does not know yet. */
  const [started, setStarted] = useState("");
  const starting = useAction();
  const start = async (lesson: Lesson, isAgain = false) => {
    if (starting.isBusy || !(await agreesToStart(isAgain))) return;
    starting.run(async () => {
      const run = await call("startLesson", { lesson: name });
      begin(lesson, run);
      setStarted(run);
    });
  };
  const lose = () => {
    setStarted("");
    setLoads(loads + 1);
  };
  const result = useCall("lesson", { lesson: name }, { refresh: loads });
  return (
    <Pictures.Provider value={result.data?.pictures ?? {}}>
      <Await result={result}>
        {(lesson) => {
          const { run, step, attempt } = progress.value;
          const isRunning = run !== "" && run === (started || lesson.run) && step < lesson.steps.length;
          if (isRunning && !starting.isBusy && attempt)
            return <TimedSteps lesson={lesson} attempt={attempt} onRestart={() => start(lesson, true)} />;
          if (isRunning && !starting.isBusy)
            return <Steps key={run} lesson={lesson} next={next} onLost={lose} onRestart={() => start(lesson, true)} />;
          if (lesson.missing === "etcd") return <Reading lesson={lesson} next={next} />;
          return (
            <div class="course-body">
              <ExportReminder />
              <Prose text={lesson.summary} />
              {lesson.isTimed && (
                <p class="callout">
                  {t(
                    `You have ${lesson.minutes} minutes for ${lesson.stepCount} tasks, in any order. The clock cannot be paused. You see the checks and the solutions after the end.`,
                    `制限時間は${lesson.minutes}分で、${lesson.stepCount}問を好きな順に解きます。時計は止められません。判定と解答は、終了後に表示されます。`,
                  )}
                </p>
              )}
              <ol class="outline">
                {lesson.steps.map((each, place) => (
                  <li key={place}>
                    <Line text={each.title} />
                  </li>
                ))}
              </ol>
              {lesson.missing || !canWrite() ? (
                <Requirements lesson={lesson} />
              ) : (
                <>
                  <button type="button" class="primary" aria-disabled={starting.isBusy} onClick={() => start(lesson)}>
                    {starting.isBusy ? t("Preparing…", "準備しています…") : t("Start the lesson", "レッスンを始める")}
                  </button>
                  <small class="muted">
                    {t(
                      `The lesson uses the namespace ${lesson.namespace}. Starting it deletes the objects of the previous lesson.`,
                      `このレッスンはNamespace ${lesson.namespace}を使います。開始すると、前のレッスンのオブジェクトは削除されます。`,
                    )}
                  </small>
                </>
              )}
              {starting.problem && <ProblemNote problem={starting.problem} />}
            </div>
          );
        }}
      </Await>
    </Pictures.Provider>
  );
}

/** Without members to stop, the lesson is read beside the recording. */
function Reading({ lesson, next }: { lesson: Lesson; next: LessonSummary | undefined }) {
  const makeRoom = () => {
    showPane("page");
    showsTerminal.value = false;
    showsEditor.value = false;
  };
  return (
    <div class="course-body">
      <p>
        {t(
          "This cluster has no etcd members that you can stop, so the lesson uses a run with real ones.",
          "このクラスターには停止できるetcdメンバーがないため、本物のetcdで実行したときの記録を使って学びます。",
        )}
      </p>
      <a class="button primary" href={href(["etcd", "recording"])} onClick={makeRoom}>
        {t("Watch a recording of it", "記録を再生する")}
      </a>
      {lesson.steps.map((step, place) => (
        <section key={place} class="reading">
          <h3>
            <Line text={step.title} />
          </h3>
          <Prose text={step.explanation} />
          <Prose text={step.outcome} />
        </section>
      ))}
      <section class="reading">
        <h3>{t("Try it yourself", "自分で試すには")}</h3>
        <Requirements lesson={lesson} />
      </section>
      <button type="button" onClick={() => finish(lesson, next)}>
        {t("Finish the lesson", "レッスンを終える")}
      </button>
    </div>
  );
}

function Requirements({ lesson }: { lesson: Lesson }) {
  if (lesson.missing === "containers")
    return (
      <>
        <p>
          {t(
            "This lesson uses simulated containers or components that you can stop, which only the playground has:",
            "このレッスンでは、プレイグラウンドにしかない機能（コンテナのシミュレーションや、コンポーネントの停止）を使います。",
          )}
        </p>
        <CommandLine words={["kajitori", "playground"]} />
      </>
    );
  const options = `--nodes ${Math.max(3, lesson.nodes)}${lesson.etcd ? ` --etcd ${lesson.etcd}` : ""}`;
  const needs =
    lesson.missing === "etcd"
      ? t(
          `This lesson stops real etcd processes, so it needs a cluster with ${lesson.etcd} members.`,
          `このレッスンでは本物のetcdプロセスを停止するため、${lesson.etcd}つのメンバーを持つクラスターが必要です。`,
        )
      : t(
          `This lesson needs a dashboard that is not read-only, and a cluster with only simulated nodes, at least ${lesson.nodes}.`,
          `このレッスンには、読み取り専用でないダッシュボードと、シミュレーションノード（${lesson.nodes}台以上）だけのクラスターが必要です。`,
        );
  const where = IS_PLAYGROUND
    ? t(
        " With Kajitori installed, this command starts one:",
        "Kajitoriをインストールすると、次のコマンドで起動できます。",
      )
    : t(" This command starts one, without root:", "次のコマンドで起動できます（root権限は不要です）。");
  return (
    <>
      <p>
        {needs}
        {where}
      </p>
      <CommandLine words={`kajitori test ${options} -- kajitori dashboard`.split(" ")} />
    </>
  );
}

function Steps(props: { lesson: Lesson; next: LessonSummary | undefined; onLost(): void; onRestart(): void }) {
  const { lesson, next, onLost, onRestart } = props;
  const { step: current, memory, next: nextMemory } = progress.value;
  const [reviewed, setReviewed] = useState<number | null>(null);
  const place = reviewed ?? current;
  const isLast = place === lesson.steps.length - 1;
  const go = (to: number) => setReviewed(to === current ? null : to);
  const doneCount = current + Number(nextMemory !== undefined);
  useEffect(() => {
    // Starting again takes away no step that was once finished.
    if (doneCount > solvedSteps(lesson).length) recordSolved(lesson.name, firstSteps(doneCount));
  }, [lesson, doneCount]);
  function onward(): void {
    if (place < current) go(place + 1);
    else if (isLast) {
      finish(lesson, next);
      leaveLesson();
    } else {
      progress.value = { ...progress.value, step: current + 1, memory: nextMemory ?? memory, next: undefined };
      openFiles(lesson.steps[current + 1]);
      showPane("lesson");
    }
  }
  const markOf = (number: number): Mark => (number < doneCount ? "ok" : number > current ? "locked" : "");
  return (
    <>
      <StepList
        marks={lesson.steps.map((_, number) => markOf(number))}
        place={place}
        onChoose={go}
        onRestart={onRestart}
      />
      <NamespaceNote lesson={lesson} />
      <Step key={place} lesson={lesson} place={place} onLost={onLost}>
        <button type="button" class="primary" onClick={onward}>
          {isLast ? t("Finish the lesson", "レッスンを終える") : t("Next step", "次のステップへ")}
        </button>
      </Step>
    </>
  );
}
