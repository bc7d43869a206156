/** One step: what to know, what to do, and the checks, which follow the cluster until all are met. */
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import type { Lesson, LessonStep, StepResult } from "../api/course-types";
import { useCall } from "../api/use-call";
import { language } from "../lib/preferences";
import { t } from "../lib/text";
import { Icon } from "../ui/icon";
import { Notes, Scroller } from "../ui/layout";
import { ProblemNote } from "../ui/status";
import { commandsEnded, putOnPrompt } from "../workbench";
import { Files } from "./files";
import { Load } from "./load";
import { progress } from "./progress";
import { Line, Prose } from "./prose";
import { Scoring } from "./scoring";
import { Traffic } from "./traffic";

const CHECK_MS = 800;

/** `children` lead on, and are shown once the step is done. */
export function Step(props: { lesson: Lesson; place: number; onLost(): void; children: ComponentChildren }) {
  const { lesson, place, onLost, children } = props;
  const step = lesson.steps[place] as LessonStep;
  const { run, step: current, memory, next, record, observed } = progress.value;
  const isDone = place < current || next !== undefined;
  const isUnavailable = step.scoring !== null && !lesson.canScore;
  const [inputs, setInputs] = useState(step.checks.map(() => ""));
  const asked =
    isDone || isUnavailable
      ? null
      : { lesson: lesson.name, step: place, memory, record, inputs, language: language.value };
  const { data, error } = useCall("checkStep", asked, { everyMs: CHECK_MS, refresh: commandsEnded.value, keep: true });
  // biome-ignore lint/correctness/useExhaustiveDependencies: each result is handled once
  useEffect(() => {
    if (data && data.run !== run) onLost();
    else if (data) keepResult(place, data);
  }, [data]);
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    // The button that led here is gone, and the keyboard's position with it.
    if (document.activeElement === document.body) heading.current?.focus();
  }, []);
  useEffect(() => {
    const body = heading.current?.parentElement;
    return isDone && place === current && body
      ? keepInView(body, body.querySelector(".widget") ?? body.querySelector(".checks"))
      : undefined;
  }, [isDone, place, current]);
  return (
    <>
      <Scroller class="course-body" label={`${t("Step", "ステップ")} ${place + 1}`}>
        <h3 ref={heading} tabIndex={-1}>
          <Line text={step.title} />
        </h3>
        <Prose text={step.explanation} />
        {isUnavailable ? (
          <p class="callout">
            {t(
              "This step runs your Python code, which only the playground does: kajitori playground",
              "このステップはPythonのコードを実行するため、プレイグラウンドでのみ利用できます: kajitori playground",
            )}
          </p>
        ) : (
          <>
            <section class="task">
              <h4>{t("Your task", "課題")}</h4>
              <Prose text={step.task} />
              <Files given={step.files} />
              <ul class="checks">
                {step.checks.map((check, number) => (
                  <Check
                    key={number}
                    check={check}
                    saw={data?.saw[number] ?? ""}
                    isMet={isDone || data?.met[number] === true}
                    input={inputs[number] ?? ""}
                    onInput={isDone ? undefined : (text) => setInputs(inputs.with(number, text))}
                  />
                ))}
              </ul>
              {!isDone && data?.advice && (
                <div class="callout advice" role="status">
                  <Prose text={{ [language.value]: data.advice }} />
                </div>
              )}
            </section>
            {step.traffic && <Traffic url={step.traffic} namespace={lesson.namespace} />}
            {step.load && <Load service={step.load} namespace={lesson.namespace} />}
            {step.scoring && <Scoring lesson={lesson.name} start={step.scoring.start} />}
            {error && <ProblemNote problem={error} />}
            <Notes notes={data?.errors ?? []} />
            {!isDone && <Help step={step} solution={data?.solution ?? ""} />}
          </>
        )}
      </Scroller>
      <div class="outcome" aria-live="polite">
        {isDone && (
          <div>
            <strong class="verdict">
              <Icon name="check" /> {t("Done", "できました")}
            </strong>
            {observed?.[place] && <Prose text={observed[place]} />}
            <Prose text={step.outcome} />
          </div>
        )}
        {(isDone || isUnavailable) && children}
      </div>
    </>
  );
}

function keepResult(place: number, { done, remembered, observed, record }: StepResult): void {
  const kept = { ...progress.value, record: record ?? progress.value.record };
  if (done) kept.next = { value: remembered };
  if (done && observed) kept.observed = { ...kept.observed, [place]: observed };
  if (JSON.stringify(kept) !== JSON.stringify(progress.value)) progress.value = kept;
}

/** The outcome takes its height from the step, in which a widget may still grow. Ends when the learner uses the step. */
function keepInView(body: HTMLElement, part: Element | null): () => void {
  const observer = new ResizeObserver(() => part?.scrollIntoView({ block: "nearest" }));
  if (part) observer.observe(part);
  const listening = new AbortController();
  const end = () => {
    observer.disconnect();
    listening.abort();
  };
  for (const name of ["wheel", "pointerdown", "keydown"])
    body.addEventListener(name, end, { passive: true, signal: listening.signal });
  return end;
}

export function Check(props: {
  check: LessonStep["checks"][0];
  saw: string;
  isMet: boolean;
  input: string;
  onInput?(text: string): void;
}) {
  const { check, saw, isMet, input, onInput } = props;
  const id = useId();
  const found = !isMet && saw && (
    <small class="saw">
      <Line text={{ [language.value]: saw }} />
    </small>
  );
  return (
    <li>
      <span
        class={isMet ? "tick ok" : "tick"}
        role="img"
        aria-label={isMet ? t("Met", "達成") : t("Not yet", "未達成")}
      >
        {isMet && <Icon name="check" />}
      </span>
      {check.isInput && (onInput || input) ? (
        <span class="entry">
          <label for={id}>
            <Line text={check.text} />
          </label>
          <input
            id={id}
            value={input}
            maxLength={200}
            placeholder={t("Enter it here", "ここに入力")}
            readOnly={!onInput}
            autocomplete="off"
            spellcheck={false}
            onInput={(event) => onInput?.(event.currentTarget.value)}
          />
          {found || (input && !isMet && <small>{t("This does not match yet.", "まだ一致していません。")}</small>)}
        </span>
      ) : (
        <span>
          <Line text={check.text} />
          {found}
        </span>
      )}
    </li>
  );
}

export function Help({ step, solution }: { step: LessonStep; solution: string }) {
  return (
    <div class="help">
      {step.hint && (
        <details>
          <summary>{t("Hint", "ヒント")}</summary>
          <Prose text={step.hint} />
        </details>
      )}
      {(solution || step.scoring) && (
        <details>
          <summary>{t("Solution", "解答")}</summary>
          {step.scoring && <pre>{step.scoring.solution}</pre>}
          {solution && <pre>{solution}</pre>}
          {solution && (
            <button type="button" onClick={() => putOnPrompt(solution)}>
              {t("Copy to the terminal", "ターミナルに入力する")}
            </button>
          )}
        </details>
      )}
    </div>
  );
}
