/** A lesson's text. Paragraphs, lists, code and bold are recognized; everything else, also HTML, stays text. */
import { type ComponentChildren, Fragment } from "preact";
import type { LessonText } from "../api/course-types";
import { language } from "../lib/preferences";

/** The text in the page's language, or else in the one that the lesson has. */
function chosen(text: LessonText): [text: string, language: string | undefined] {
  const found = ([language.value, "", "en", "ja"] as const).find((each) => text[each] !== undefined) ?? "";
  return [text[found] ?? "", found || undefined];
}

/** A line that ends after the hyphen of `-f` would read as `- f`. */
const words = (code: string) =>
  code.split(/(\s+)/).map((part, place) => (place % 2 ? part : <span key={place}>{part}</span>));

function inline(text: string): ComponentChildren {
  return text.split(/(`[^`]+`|\*\*[^*]+\*\*)/).map((part, place) => {
    if (place % 2 === 0) return part;
    return part.startsWith("`") ? (
      <code key={place}>{words(part.slice(1, -1))}</code>
    ) : (
      <strong key={place}>{part.slice(2, -2)}</strong>
    );
  });
}

const ITEM = /^(?:[-*+]|\d{1,3}[.)]) /m;
/** A browser would show the end of a line as a space, which Japanese does not have between words. */
const WRAPPED = /(?<=[\u3000-\u9fff\uff00-\uffef])\n *(?=[\u3000-\u9fff\uff00-\uffef])/g;

/** Text without empty lines: a paragraph, a list, or the one and then the other. */
function paragraph(text: string, key: string): ComponentChildren {
  const [lead = "", ...items] = text.replace(WRAPPED, "").split(ITEM);
  const start = Number.parseInt(text.match(ITEM)?.[0] ?? "", 10);
  const listed = items.map((item, place) => <li key={place}>{inline(item.trim())}</li>);
  return (
    <Fragment key={key}>
      {lead && <p>{inline(lead.trim())}</p>}
      {items.length > 0 && (Number.isNaN(start) ? <ul>{listed}</ul> : <ol start={start}>{listed}</ol>)}
    </Fragment>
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
