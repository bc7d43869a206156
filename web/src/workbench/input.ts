/** Decides whether Enter runs the text on the prompt or continues it, as a POSIX shell does. */

/** Escapes, quoted strings, comments, heredoc operators, an unclosed quote, or any other character. */
const TOKEN =
  /\\.?|'[^']*'|"(?:\\.|[^"\\])*"|(?<=^|\s)#[^\n]*|<<<|<<(-?)[ \t]*((?:'[^'\n]*'|"[^"\n]*"|[^\s;&|<>'"])+)|./sy;

/** False within a quote or a heredoc, and after a backslash, `|` or `&&`. */
export function isComplete(text: string): boolean {
  let heredocs: { end: string; stripsTabs: boolean }[] = [];
  let last = "";
  let place = 0;
  while (place < text.length) {
    TOKEN.lastIndex = place;
    const [token = " ", dash, word] = TOKEN.exec(text) ?? [];
    place += token.length;
    if (token === "'" || token === '"' || token === "\\") return false;
    if (word) heredocs.push({ end: word.replace(/['"\\]/g, ""), stripsTabs: dash === "-" });
    if (token.trim() && !token.startsWith("#")) last = token === "&" && last === "&" ? "&&" : token;
    if (token !== "\n") continue;
    for (const { end, stripsTabs } of heredocs) {
      const lines = text.slice(place).split("\n");
      const found = lines.findIndex((line) => (stripsTabs ? line.replace(/^\t+/, "") : line) === end);
      if (found < 0) return false;
      place += lines.slice(0, found + 1).join("\n").length + 1;
    }
    heredocs = [];
  }
  return heredocs.length === 0 && last !== "|" && last !== "&&";
}
