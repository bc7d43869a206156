/** What stands above every step of a running lesson. */
import { oneNamespace } from "../api/cluster";
import type { Lesson } from "../api/course-types";
import { href } from "../lib/router";
import { t } from "../lib/text";

export const pageOf = (lesson: Lesson) =>
  href(lesson.page === "overview" ? [] : [lesson.page], { namespace: lesson.namespace });

export type Mark = "" | "ok" | "bad" | "locked";

export function StepList(props: { marks: Mark[]; place: number; onChoose(place: number): void; onRestart?(): void }) {
  const { marks, place, onChoose, onRestart } = props;
  return (
    <ol class="progress">
      {marks.map((mark, number) => (
        <li key={number}>
          <button
            type="button"
            class={mark}
            aria-label={`${t("Step", "ステップ")} ${number + 1}${mark === "bad" ? t(": not met", ": 未達成") : ""}`}
            aria-current={number === place ? "step" : undefined}
            disabled={mark === "locked"}
            onClick={() => onChoose(number)}
          >
            {number + 1}
          </button>
        </li>
      ))}
      {onRestart && (
        <li class="again">
          <button type="button" class="link" onClick={onRestart}>
            {t("Start again", "やり直す")}
          </button>
        </li>
      )}
    </ol>
  );
}

export function NamespaceNote({ lesson }: { lesson: Lesson }) {
  if (oneNamespace() === lesson.namespace) return null;
  return (
    <p class="callout">
      {t("The terminal is in another namespace.", "ターミナルのNamespaceが、レッスンと異なります。")}
      <a href={pageOf(lesson)}>{t(`Switch to ${lesson.namespace}`, `${lesson.namespace}に切り替える`)}</a>
    </p>
  );
}
