/** The files of a step. Nothing here overwrites a learner's text. */
import type { LessonStep } from "../api/course-types";
import { t } from "../lib/text";
import { openFile } from "../workbench";
import { fileNote, files, unusedName, writeFiles } from "../workbench/files";
import { progress } from "./progress";

function pathOf(name: string): string {
  const { folder } = progress.value;
  return folder ? `${folder}/${name}` : name;
}

const isEdited = (name: string, original: string) => (files.value.get(pathOf(name)) ?? original) !== original;

/** Creates those that are missing, and shows the last one. */
export function openFiles(step: LessonStep | undefined): void {
  const given = Object.entries(step?.files ?? {});
  const kept = given.filter(([name, text]) => isEdited(name, text)).map(([name]) => name);
  for (const [name, text] of given) openFile(pathOf(name), text);
  if (kept.length === 0) return;
  fileNote.value = t(
    `Your version of ${kept.join(", ")} is kept. “Restore the original” gives you the lesson's.`,
    `${kept.join("、")} は、すでにあった内容のままです。「編集前に戻す」を押すと、レッスンの内容になります。`,
  );
}

function restore(path: string, original: string): void {
  const copy = unusedName(`${path}.bak`);
  if (
    writeFiles([
      [copy, files.value.get(path) ?? ""],
      [path, original],
    ])
  ) {
    fileNote.value = t(`Your version is kept as ${copy}.`, `編集していた内容は ${copy} に残しました。`);
  }
  openFile(path);
}

export function Files({ given }: { given: Record<string, string> }) {
  return (
    <div class="buttons">
      {Object.entries(given).map(([name, text]) => (
        <span key={name} class="buttons">
          <button type="button" onClick={() => openFile(pathOf(name), text)}>
            {t(`Open ${name}`, `${name}を開く`)}
          </button>
          {isEdited(name, text) && (
            <button type="button" class="link" onClick={() => restore(pathOf(name), text)}>
              {t("Restore the original", "編集前に戻す")}
            </button>
          )}
        </span>
      ))}
    </div>
  );
}
