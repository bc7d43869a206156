/** A timed lesson: its tasks in any order, without any help until the time is up, and then the score. */
import { useState } from "preact/hooks";
import type { Lesson, LessonStep } from "../api/course-types";
import { useCall } from "../api/use-call";
import { language } from "../lib/preferences";
import { now, t } from "../lib/text";
import { Dialog } from "../ui/controls";
import { Scroller } from "../ui/layout";
import { ProblemNote } from "../ui/status";
import { ExportReminder } from "../work/reminder";
import { finishAttempt, isFinishing, scoringProblem } from "./attempt";
import { Files } from "./files";
import { type Attempt, passedSteps, progress } from "./progress";
import { Line, Prose } from "./prose";
import { Check, Help } from "./step";
import { NamespaceNote, StepList } from "./step-list";

export function TimedSteps({ lesson, attempt, onRestart }: { lesson: Lesson; attempt: Attempt; onRestart(): void }) {
  const place = progress.value.step;
  const step = lesson.steps[place] as LessonStep;
  const passed = attempt.met && passedSteps(attempt.met);
  const markOf = (number: number) => (passed ? (passed.includes(number) ? "ok" : "bad") : "");
  const go = (to: number) => {
    progress.value = { ...progress.value, step: to };
  };
  return (
    <>
      {passed ? <Score passed={passed.length} of={attempt.steps} /> : <Timer endsAt={attempt.endsAt} />}
      <StepList
        marks={lesson.steps.map((_, number) => markOf(number))}
        place={place}
        onChoose={go}
        onRestart={passed || scoringProblem.value ? onRestart : undefined}
      />
      {passed && <ExportReminder />}
      <NamespaceNote lesson={lesson} />
      <Scroller key={place} class="course-body" label={`${t("Step", "ステップ")} ${place + 1}`}>
        <h3>
          <Line text={step.title} />
        </h3>
        <Prose text={step.explanation} />
        <section class="task">
          <h4>{t("Your task", "課題")}</h4>
          <Prose text={step.task} />
          <Files given={step.files} />
        </section>
        {attempt.met && <Review lesson={lesson} place={place} met={attempt.met[place] ?? []} />}
        {scoringProblem.value && <ProblemNote problem={scoringProblem.value} />}
      </Scroller>
    </>
  );
}

function Timer({ endsAt }: { endsAt: number }) {
  const [isAsking, setAsking] = useState(false);
  const seconds = Math.max(0, Math.floor((endsAt - Math.max(now.value, Date.now())) / 1000));
  const finish = () => {
    setAsking(false);
    finishAttempt();
  };
  return (
    <div class="attempt">
      <span>
        {t("Time left ", "残り時間 ")}
        <strong role="timer">{`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`}</strong>
      </span>
      <button type="button" aria-disabled={isFinishing.value} onClick={() => setAsking(!isFinishing.value)}>
        {isFinishing.value ? t("Scoring…", "採点しています…") : t("Finish and score", "終了して採点")}
      </button>
      {isAsking && (
        <Dialog title={t("Finish now?", "終了しますか？")} onClose={() => setAsking(false)}>
          <p>
            {t(
              "All tasks are checked against the cluster. Pods that are still starting get about a minute. Later changes do not count.",
              "クラスターの状態で、すべての課題を採点します。起動中のPodがあれば、1分ほど待ちます。終了後の変更は得点に入りません。",
            )}
          </p>
          <div class="buttons">
            <button type="button" class="primary" onClick={finish}>
              {t("Score", "採点する")}
            </button>
          </div>
        </Dialog>
      )}
    </div>
  );
}

function Score({ passed, of }: { passed: number; of: number }) {
  return (
    <p class="attempt" role="status">
      <span>
        {t("Score ", "得点 ")}
        <strong>{`${passed} / ${of} (${Math.round((100 * passed) / of)}%)`}</strong>
      </span>
    </p>
  );
}

/** The checks as they were at the end, and the solution. */
function Review({ lesson, place, met }: { lesson: Lesson; place: number; met: boolean[] }) {
  const step = lesson.steps[place] as LessonStep;
  const { data } = useCall("checkStep", {
    lesson: lesson.name,
    step: place,
    memory: {},
    inputs: [],
    language: language.value,
  });
  return (
    <>
      <ul class="checks">
        {step.checks.map((check, number) => (
          <Check key={number} check={check} saw={data?.saw[number] ?? ""} isMet={met[number] === true} input="" />
        ))}
      </ul>
      <Prose text={step.outcome} />
      <Help step={step} solution={data?.solution ?? ""} />
    </>
  );
}
