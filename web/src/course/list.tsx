/** The list of lessons, by chapter. */

import { canWrite, kindOf } from "../api/cluster";
import type { LessonSummary } from "../api/course-types";
import { call, newProblem } from "../api/http";
import { useRows } from "../api/rows";
import { useAction } from "../api/use-action";
import { groupBy } from "../lib/collections";
import { href, navigate, param } from "../lib/router";
import { type Text, t, translate } from "../lib/text";
import { confirmed } from "../ui/confirmation";
import { Icon } from "../ui/icon";
import { ProblemNote } from "../ui/status";
import { ExportReminder } from "../work/reminder";
import { isCompleted, leaveLesson, shown } from "./progress";
import { inLanguage, Line } from "./prose";
import { savingProblem } from "./saved-results";

const LABEL = "kajitori.dev/lesson";

const duration = (minutes: number) => (minutes ? t(`${minutes} min`, `${minutes}分`) : "");

export function List({ items, problems }: { items: LessonSummary[]; problems: Text[] }) {
  const { rows } = useRows({ kind: kindOf("namespaces"), labels: LABEL });
  const running = rows.filter((row) => !row.cells.includes("Terminating")).map((row) => row.name);
  const cleaning = useAction();
  const cleanUp = async () => {
    const question = {
      title: t("Clean up?", "クリーンアップしますか？"),
      text: t(
        `This ends the lesson, and deletes ${running.join(", ")} with its objects. Your files and finished steps are kept.`,
        `レッスンを終了し、${running.join("、")}とその中のオブジェクトを削除します。ファイルと完了したステップの記録は残ります。`,
      ),
      label: t("Delete the objects", "削除する"),
    };
    if (!(await confirmed(question))) return;
    await call("endLesson", {});
    leaveLesson();
    if (running.includes(param("namespace"))) navigate(href([], { namespace: "" }));
  };
  const unfinished = items.filter((each) => !isCompleted(each));
  const suggested = unfinished.find((each) => running.includes(`lesson-${each.name}`)) ?? unfinished[0];
  const badgeOf = (lesson: LessonSummary) => {
    if (running.includes(`lesson-${lesson.name}`)) return t("Started", "実行中");
    if (lesson !== suggested) return "";
    return unfinished.length === items.length ? t("Start here", "ここから始める") : t("Next", "次はここ");
  };
  return (
    <div class="course-body">
      <ExportReminder />
      {savingProblem.value && <ProblemNote problem={savingProblem.value} />}
      {problems.map((message) => (
        <ProblemNote key={translate(message)} problem={newProblem(400, message)} />
      ))}
      {[...groupBy(items, (each) => inLanguage(each.chapter))].map(([chapter, lessons]) => (
        <section key={chapter} class="chapter">
          <h3>
            {chapter}
            <small>{duration(lessons.reduce((sum, each) => sum + each.minutes, 0))}</small>
          </h3>
          <ol class="lessons">
            {lessons.map((lesson) => (
              <Item key={lesson.name} lesson={lesson} number={items.indexOf(lesson) + 1} badge={badgeOf(lesson)} />
            ))}
          </ol>
        </section>
      ))}
      {running.length > 0 && canWrite() && (
        <div class="buttons">
          <button type="button" aria-disabled={cleaning.isBusy} onClick={() => cleaning.run(cleanUp)}>
            {t("Clean up", "クリーンアップ")}
          </button>
          <small class="muted">{t(`Deletes ${running.join(", ")}.`, `${running.join("、")}を削除します。`)}</small>
        </div>
      )}
      {cleaning.problem && <ProblemNote problem={cleaning.problem} />}
    </div>
  );
}

function Item({ lesson, number, badge }: { lesson: LessonSummary; number: number; badge: string }) {
  const show = () => {
    shown.value = lesson.name;
  };
  return (
    <li>
      <button type="button" class={badge ? "suggested" : ""} onClick={show}>
        {isCompleted(lesson) ? (
          <span class="number ok" role="img" aria-label={t("Completed", "完了")}>
            <Icon name="check" />
          </span>
        ) : (
          <span class="number">{number}</span>
        )}
        <span>
          {badge && <span class="badge">{badge}</span>}
          <strong>
            <Line text={lesson.title} />
          </strong>
          <small>
            <Line text={lesson.summary} />
          </small>
        </span>
        <small>{duration(lesson.minutes)}</small>
      </button>
    </li>
  );
}
