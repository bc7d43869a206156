/** The results of a class, from its learners' files. */
import { naturalKey, sortedBy } from "../lib/collections";
import type { LessonResult, Report } from "./file";

export interface HandIn extends Report {
  file: string;
}

export const resultOf = (handIn: HandIn, lesson: LessonResult) =>
  handIn.results.find((each) => each.name === lesson.name);

export const byLearner = (handIns: HandIn[]) =>
  sortedBy(handIns, (each) => naturalKey(`${each.learner}\n${each.file}`));

/** The lessons in which anybody has finished a step, in the order of the course, each with its most steps. */
export function begunLessons(handIns: HandIn[]): LessonResult[] {
  const results = handIns.flatMap((each) => each.results);
  const lessons = new Map<string, LessonResult>();
  for (const each of results) {
    if (each.stepCount > (lessons.get(each.name)?.stepCount ?? -1)) lessons.set(each.name, each);
  }
  const begun = new Set(results.filter((each) => each.solved.length > 0).map((each) => each.name));
  return [...lessons.values()].filter((each) => begun.has(each.name));
}

/** A spreadsheet would run a cell that begins like a formula, also in full-width characters. */
function cell(value: string): string {
  const isFormula = /^\s*[=+\-@]|^[\t\r\n]/.test(value.normalize("NFKC"));
  return `"${isFormula ? "'" : ""}${value.replaceAll('"', '""')}"`;
}

/** A row for each file, and a column with 1 or 0 for each step. Excel needs the byte order mark to read UTF-8. */
export function toCsv(handIns: HandIn[]): string {
  const steps = begunLessons(handIns).flatMap((lesson) =>
    Array.from({ length: lesson.stepCount }, (_, place) => ({ lesson, place })),
  );
  const head = [
    "name",
    "file",
    "exported",
    "finished steps",
    ...steps.map(({ lesson, place }) => `${lesson.name} ${place + 1}`),
  ];
  const rows = byLearner(handIns).map((each) => {
    const marks = steps.map(({ lesson, place }) => Number(resultOf(each, lesson)?.solved.includes(place) ?? false));
    const texts = [each.learner, each.file, new Date(each.exportedAt).toISOString()];
    return [...texts.map(cell), marks.filter(Boolean).length, ...marks];
  });
  return `\ufeff${[head.map(cell), ...rows].map((row) => `${row.join(",")}\r\n`).join("")}`;
}
