/**
 * Japanese for Kajitori's own errors, which reach the page in English. Those of Kubernetes and other programs stay.
 *
 * A table has each text by its English form, in which `{0}` to `{9}` stand for any text. The first match applies.
 * It must end a line, and begin at the line's start or after `: `, so a program's or file's name before it is kept.
 */

import lessonFiles from "./lesson-files.ja.json";
import messages from "./messages.ja.json";
import { language } from "./preferences";

const PLACEHOLDER = /\{(\d)\}/g;
/** Longer lines are a program's data, on which the patterns would be slow. */
const LINE_MAX = 1000;

const escaped = (text: string) => text.replace(/[$()*+.?[\\\]^{|}]/g, "\\$&");

function translator(table: Record<string, string>): (text: string) => string {
  const entries = Object.entries(table).map(([english, japanese]) => {
    const pieces = english.split(/\{\d\}/);
    return { pieces, pattern: new RegExp(`(?<=^|: )${pieces.map(escaped).join("(.*?)")}$`), japanese };
  });
  function translateLine(line: string): string {
    if (line.length > LINE_MAX) return line;
    for (const { pieces, pattern, japanese } of entries) {
      const match = pieces.every((each) => line.includes(each)) && pattern.exec(line);
      if (match)
        return line.slice(0, match.index) + japanese.replace(PLACEHOLDER, (_, n) => match[Number(n) + 1] ?? "");
    }
    return line;
  }
  return (text) => (language.value === "ja" ? text.split("\n").map(translateLine).join("\n") : text);
}

export const translate = translator(messages);
/** For the mistakes in a teacher's lesson. They are apart, because Kubernetes has such words as `must be a list` too. */
export const translateLessonError = translator(lessonFiles);

/** The `lang` of a text that may have stayed in English. */
export const languageOf = (text: string) => (/[\u3040-\u30ff]/.test(text) ? "ja" : "en");
