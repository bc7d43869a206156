/** The steps of one write on a time axis, which can be replayed one by one. */

import { useCallback, useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { CLUSTER_SCOPE } from "../../api/cluster";
import type { Journey, Step } from "../../api/types";
import { useCall } from "../../api/use-call";
import { href, param, replace } from "../../lib/router";
import { count, milliseconds, several, t } from "../../lib/text";
import { describe } from "../../parts/change";
import { Gaps } from "../../parts/gaps";
import { IconButton } from "../../ui/controls";
import { HealthBadge } from "../../ui/health";
import { Icon } from "../../ui/icon";
import { Card } from "../../ui/layout";
import { Await } from "../../ui/status";
import { actorOf, iconOf, STAGES, StepDetail, stageName, summaryOf } from "./step";

const STEP_MS = 1200;

export function Replay({ namespace, revision }: { namespace: string; revision: number }) {
  const result = useCall(
    "journey",
    { namespace, revision },
    { everyMs: (journey) => (journey.end === "running" ? 700 : 0) },
  );
  // A new function would start the replay's timer again at every poll.
  const show = useCallback(
    (place: number) => replace(href(["journey", namespace || CLUSTER_SCOPE, revision], { step: place + 1 })),
    [namespace, revision],
  );
  return <Await result={result}>{(journey) => <Player journey={journey} show={show} />}</Await>;
}

function Ending({ journey }: { journey: Journey }) {
  const total = milliseconds(journey.totalMs);
  const steps = journey.steps.length;
  const texts = {
    settled: t(`${several(steps, "step")} in ${total}`, `${count(steps)}ステップ、${total}`),
    running: t("Still under way", "処理中"),
    superseded: t(`Overtaken by a later write after ${total}`, `${total}後に次の書き込みが発生`),
    truncated: t(`Only the first ${several(steps, "step")}`, `最初の${count(steps)}ステップのみ`),
  };
  return (
    <HealthBadge
      health={journey.end === "settled" ? "ok" : journey.end === "running" ? "waiting" : ""}
      text={texts[journey.end]}
    />
  );
}

function Player({ journey, show }: { journey: Journey; show(place: number): void }) {
  const { steps } = journey;
  const last = steps.length - 1;
  const isReplaying = param("step") !== "";
  const place = Math.min(Math.max((Number(param("step")) || 1) - 1, 0), last);
  const [isPlaying, setPlaying] = useState(false);
  useEffect(() => {
    const timer = isPlaying ? setTimeout(() => (place < last ? show(place + 1) : setPlaying(false)), STEP_MS) : 0;
    return () => clearTimeout(timer);
  }, [isPlaying, place, last, show]);
  const step = steps[place];
  if (!step) return null;
  const play = () => {
    if (!isPlaying) show(place === last ? 0 : place);
    setPlaying(!isPlaying);
  };
  return (
    <div class="stack">
      <Card title={describe((steps[0] ?? step).change)} aside={<Ending journey={journey} />}>
        <Stages steps={isReplaying ? steps.slice(0, place + 1) : steps} current={isReplaying ? step : undefined} />
        <div class="player">
          <button type="button" class="primary" onClick={play}>
            <Icon name={isPlaying ? "pause" : "play"} />
            {isPlaying ? t("Pause", "一時停止") : t("Replay", "再生")}
          </button>
          <IconButton
            icon="previous"
            label={t("Previous step", "前のステップ")}
            onClick={() => show(Math.max(place - 1, 0))}
          />
          <IconButton
            icon="next"
            label={t("Next step", "次のステップ")}
            onClick={() => show(Math.min(place + 1, last))}
          />
          <input
            type="range"
            min={0}
            max={last}
            value={place}
            aria-label={t("Step", "ステップ")}
            aria-valuetext={summaryOf(step)}
            onInput={(event) => show(event.currentTarget.valueAsNumber)}
          />
          <span class="muted">
            {place + 1} / {steps.length}
          </span>
        </div>
      </Card>
      <div class="with-detail">
        <Card title={t("Steps", "ステップ")}>
          <Waterfall steps={steps} place={place} isReplaying={isReplaying} show={show} />
          <Gaps gaps={journey.gaps} />
        </Card>
        <StepDetail step={step} steps={journey.steps} />
      </div>
    </div>
  );
}

function Stages({ steps, current }: { steps: Step[]; current: Step | undefined }) {
  // When pods are removed, for example, the endpoints change before the kubelet acts.
  const reached = new Set(steps.map((step) => step.stage));
  const inOrder = [...reached];
  const ordered = STAGES.map((stage) => (reached.has(stage) ? (inOrder.shift() ?? stage) : stage));
  return (
    <ol class="stages">
      {ordered.map((stage) => {
        const first = steps.find((step) => step.stage === stage);
        return (
          <li
            key={stage}
            class={`by-${iconOf(stage)} ${first ? "reached" : ""}`}
            aria-current={stage === current?.stage ? "step" : undefined}
          >
            <span class="tile">
              <Icon name={iconOf(stage)} />
            </span>
            <strong>{stageName(stage)}</strong>
            <small>{first ? milliseconds(first.atMs) : "–"}</small>
          </li>
        );
      })}
    </ol>
  );
}

function Waterfall({
  steps,
  place,
  isReplaying,
  show,
}: {
  steps: Step[];
  place: number;
  isReplaying: boolean;
  show(place: number): void;
}) {
  const list = useRef<HTMLOListElement>(null);
  useLayoutEffect(() => {
    const [box, row] = [list.current, list.current?.children[place]];
    if (!box || !(row instanceof HTMLElement)) return;
    box.scrollTop = Math.min(
      Math.max(box.scrollTop, row.offsetTop + 2 * row.offsetHeight - box.clientHeight),
      row.offsetTop,
    );
  }, [place]);
  const total = steps.at(-1)?.atMs || 1;
  return (
    <ol class="waterfall" ref={list}>
      {steps.map((step, number) => (
        <li
          key={`${step.stage}/${step.change.revision}`}
          class={`by-${iconOf(step.stage)} ${isReplaying && number > place ? "ahead" : ""}`}
        >
          <button type="button" aria-current={number === place ? "step" : undefined} onClick={() => show(number)}>
            <Icon name={iconOf(step.stage)} />
            <span class="what">
              <small>{actorOf(step)}</small>
              {summaryOf(step)}
            </span>
            <span class="track">
              <span
                style={{
                  left: `${(100 * (step.atMs - step.durationMs)) / total}%`,
                  width: `${(100 * step.durationMs) / total}%`,
                }}
              />
            </span>
            <span class="took">{milliseconds(step.atMs)}</span>
          </button>
        </li>
      ))}
    </ol>
  );
}
