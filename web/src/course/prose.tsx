/** A lesson's text. Paragraphs, lists, code and bold are recognized; everything else, also HTML, stays text. */
import type { ComponentChildren } from "preact";
import type { LessonText } from "../api/course-types";
import { language } from "../lib/preferences";

/** The text in the page's language, or else in the one that the lesson has. */
function chosen(text: LessonText): [text: string, language: string | undefined] {
  const found = ([language.value, "", "en", "ja"] as const).find((each) => text[each] !== undefined) ?? "";
  return [text[found] ?? "", found || undefined];
}

function inline(text: string): ComponentChildren {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((part, place) => {
    if (place % 2 === 0) return part;
    return part.startsWith("`") ? (
      <code key={place}>{part.slice(1, -1)}</code>
    ) : (
      <strong key={place}>{part.slice(2, -2)}</strong>
    );
  });
}

function paragraph(text: string, key: string): ComponentChildren {
  if (!text.startsWith("- ")) return <p key={key}>{inline(text)}</p>;
  const items = text.slice(2).split("\n- ");
  return (
    <ul key={key}>
      {items.map((item, place) => (
        <li key={place}>{inline(item)}</li>
      ))}
    </ul>
  );
}

export function Line({ text }: { text: LessonText }) {
  const [line, lang] = chosen(text);
  return <span lang={lang}>{inline(line)}</span>;
}

export function Prose({ text }: { text: LessonText | undefined }) {
  if (!text) return null;
  const [whole, lang] = chosen(text);
  return (
    <div class="prose" lang={lang}>
      {whole.split(/^```.*\n([\s\S]*?)\n```$/m).map((part, place) => {
        if (place % 2 === 1) return <pre key={place}>{part}</pre>;
        const paragraphs = part.split(/\n\s*\n/).map((each) => each.trim());
        return paragraphs.filter(Boolean).map((each, number) => paragraph(each, `${place}/${number}`));
      })}
    </div>
  );
}
