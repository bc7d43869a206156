import { useCall } from "../api/use-call";
import { t } from "../lib/text";
import { IconButton } from "../ui/controls";
import { Await } from "../ui/status";
import { LessonView } from "./lesson";
import { List } from "./list";
import { isOpen, shown } from "./progress";
import { Line } from "./prose";
import { useSiteLessons } from "./site-lessons";

/** A course has only one of these two, depending on whether it can run containers. A link to either opens that. */
const STAND_INS = new Map([
  ["application", "notes-application"],
  ["notes-application", "application"],
]);

function show(name: string): void {
  shown.value = name;
}

export default function Panel() {
  const problems = useSiteLessons();
  const close = () => {
    isOpen.value = false;
  };
  return (
    <Await result={useCall("lessons", problems && {})}>
      {(items) => {
        const names = items.map((each) => each.name);
        const name = names.includes(shown.value) ? shown.value : (STAND_INS.get(shown.value) ?? shown.value);
        const place = names.indexOf(name);
        const lesson = items[place];
        const unknown = name ? [t(`There is no lesson “${name}”.`, `レッスン「${name}」は見つかりません。`)] : [];
        return (
          <>
            <header>
              {lesson && (
                <IconButton icon="previous" label={t("All lessons", "レッスン一覧")} onClick={() => show("")} />
              )}
              <h2>
                {lesson && `${place + 1}. `}
                {lesson ? <Line text={lesson.title} /> : t("Learn Kubernetes", "Kubernetesを学ぶ")}
              </h2>
              <IconButton icon="cross" label={t("Hide the lessons", "レッスンを閉じる")} onClick={close} />
            </header>
            {lesson ? (
              <LessonView key={lesson.name} name={lesson.name} next={items[place + 1]} />
            ) : (
              <List items={items} problems={[...unknown, ...(problems ?? [])]} />
            )}
          </>
        );
      }}
    </Await>
  );
}
