/** Decides whether Enter runs the text on the prompt or continues it, as a POSIX shell does. */

/** Escapes, quoted strings, comments, heredoc operators, an unclosed quote, or any other character. */
const TOKEN =
  /\\.?|'[^']*'|"(?:\\.|[^"\\])*"|(?<=^|\s)#[^\n]*|<<<|<<(-?)[ \t]*((?:'[^'\n]*'|"[^"\n]*"|[^\s;&|<>'"])+)|./sy;

/** Reserved words count only where a command can begin. */
const RESERVED =
  /(?<=(?:^|[\n;&|(){]|(?:^|[\n;])\s*(?:do|then|else)\s|\bfunction \S+ )[ \t]*)(?:if|fi|for|while|until|done|case|esac|[{}])(?=$|[\s;&|)<>])|[()]/g;
const CLOSERS: Record<string, string> = {
  if: "fi",
  for: "done",
  while: "done",
  until: "done",
  case: "esac",
  "{": "}",
  "(": ")",
};

/** The text with `_` for each quoted part, and without comments and heredocs. Null if one of those is open. */
function withoutQuotes(text: string): string | null {
  const heredocs: { end: string; stripsTabs: boolean }[] = [];
  let bare = "";
  let place = 0;
  while (place < text.length) {
    TOKEN.lastIndex = place;
    const [token = " ", dash, word] = TOKEN.exec(text) ?? [];
    place += token.length;
    if (token === "'" || token === '"' || token === "\\") return null;
    if (word) heredocs.push({ end: word.replace(/['"\\]/g, ""), stripsTabs: dash === "-" });
    if (!token.startsWith("#")) bare += token.length > 1 ? "_" : token;
    if (token !== "\n") continue;
    for (const { end, stripsTabs } of heredocs.splice(0)) {
      const lines = text.slice(place).split("\n");
      const found = lines.findIndex((line) => (stripsTabs ? line.replace(/^\t+/, "") : line) === end);
      if (found < 0) return null;
      place += lines.slice(0, found + 1).join("\n").length + 1;
    }
  }
  return heredocs.length === 0 ? bare : null;
}

/** False within a quote, a heredoc or a compound command, and after a backslash, `|` or `&&`. */
export function isComplete(text: string): boolean {
  const bare = withoutQuotes(text.replace(/\(\([^()\n]*\)\)/g, "_"))?.replace(/[ \t]+/g, " ");
  if (bare === undefined || /(\||&&)$/.test(bare.trimEnd())) return false;
  const open: string[] = [];
  for (const [word] of bare.matchAll(RESERVED)) {
    if (CLOSERS[word]) open.push(CLOSERS[word]);
    else if (word === open.at(-1)) open.pop();
  }
  return open.length === 0;
}
