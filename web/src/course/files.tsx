/** The files of a step. They are in the lesson's own folder, and nothing here overwrites a learner's text. */
import type { LessonStep } from "../api/course-types";
import { t } from "../lib/text";
import { openFile } from "../workbench";
import { fileNote, files, unusedName, writeFiles } from "../workbench/files";
import { progress } from "./progress";

function pathOf(name: string): string {
  const { folder } = progress.value;
  return folder ? `${folder}/${name}` : name;
}

/** Creates those that are missing, and shows the last one. */
export function openFiles(step: LessonStep | undefined): void {
  for (const [name, text] of Object.entries(step?.files ?? {})) openFile(pathOf(name), text);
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
          {(files.value.get(pathOf(name)) ?? text) !== text && (
            <button type="button" class="link" onClick={() => restore(pathOf(name), text)}>
              {t("Restore the original", "編集前に戻す")}
            </button>
          )}
        </span>
      ))}
    </div>
  );
}
