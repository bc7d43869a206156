/** The library knows only bash. A script for `sh` that relies on bash must fail here as it does in a real container. */
import type { Part, Statement } from "./tree";

type Braces = Extract<Part, { type: "BraceExpansion" }>;

const text = (value: string): Part => ({ type: "Literal", value });

function asWritten({ items }: Braces): Part[] {
  const inner = items.flatMap((item, place) => {
    const comma = place > 0 ? [text(",")] : [];
    if (item.type === "Word") return [...comma, ...item.word.parts];
    const bounds = [item.startStr ?? item.start, item.endStr ?? item.end, ...(item.step ? [item.step] : [])];
    return [...comma, text(bounds.join(".."))];
  });
  return [text("{"), ...inner, text("}")];
}

/** Throws if the script assigns an array. */
export function withoutBashSyntax(statements: Statement[]): Statement[] {
  return JSON.parse(JSON.stringify(statements), (key, node) => {
    if (node?.type === "Assignment" && node.array) throw new Error('syntax error: unexpected "("');
    if (key !== "parts") return node;
    return node.flatMap((part: Part) => (part.type === "BraceExpansion" ? asWritten(part) : [part]));
  });
}
