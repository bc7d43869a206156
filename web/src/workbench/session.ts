/** One terminal: its output, its prompt and its running command. It outlives the pane that shows it. */
import { signal } from "@preact/signals";
import { oneNamespace } from "../api/cluster";
import { problemOf, stream } from "../api/http";
import { setParams } from "../lib/router";
import { stored } from "../lib/storage";
import { t } from "../lib/text";
import { commandsEnded } from ".";
import { deleteFile, fileProblem, files, writeFile } from "./files";

/** Older output is dropped. */
const CHARACTERS_MAX = 200_000;
const ENTRIES_MAX = 500;
/** Output is appended in pieces of this size, so that the browser lays out only the last one again. */
const PIECE_CHARACTERS = 4000;
const HISTORY_MAX = 200;
const HISTORY_ENTRY_MAX = 5000;
/** What an input method or a word processor puts in place of spaces, hyphens, quotes and letters. */
const LOOKALIKE = /[\u00a0\u2010-\u2015\u2018-\u201d\u2212\u3000\uff01-\uff5e]|(?<= )\u30fc/;

export const history = stored<string[]>(
  "history",
  [],
  (value) => Array.isArray(value) && value.every((each) => typeof each === "string"),
);

export interface Entry {
  id: number;
  kind: "typed" | "stdout" | "stderr";
  text: string;
  namespace: string;
}

/** See `kajitori/dashboard/commands.py`. */
interface Message {
  stdout?: string;
  stderr?: string;
  files?: Record<string, string | null>;
  namespace?: string;
  exit?: number;
}

let lastId = 0;

export class Session {
  readonly id = ++lastId;
  readonly entries = signal<Entry[]>([]);
  readonly draft = signal("");
  readonly running = signal<AbortController | null>(null);

  async run(text: string): Promise<void> {
    this.print("typed", text);
    if (!text.trim()) return;
    if (text.length <= HISTORY_ENTRY_MAX) {
      history.value = [...history.value.filter((each) => each !== text), text].slice(-HISTORY_MAX);
    }
    if (text.trim() === "clear") return this.clear();
    const abort = new AbortController();
    this.running.value = abort;
    const params = { text, files: Object.fromEntries(files.value), namespace: oneNamespace() };
    try {
      let hasEnded = false;
      for await (const message of stream<Message>("shell", params, abort.signal)) {
        this.receive(message);
        hasEnded = message.exit !== undefined;
        if (message.exit) this.noteLookalike(text);
      }
      if (!hasEnded) throw new Error(t("the connection was lost", "接続が切れました"));
    } catch (error) {
      this.print("stderr", abort.signal.aborted ? "^C\n" : `${problemOf(error).message}\n`);
    }
    this.running.value = null;
    commandsEnded.value++;
  }

  /** Ctrl-C: ends the running command, or drops the text on the prompt. */
  interrupt(): void {
    if (this.running.value) {
      this.running.value.abort();
    } else {
      this.print("typed", `${this.draft.value}^C`);
      this.draft.value = "";
    }
  }

  clear(): void {
    this.entries.value = [];
  }

  /** For Enter while a command runs. The text stays on the prompt. */
  noteBusy(): void {
    const note = t(
      "[A command is still running. Ctrl-C stops it.]\n",
      "[前のコマンドを実行中です。Ctrl-Cで停止できます。]\n",
    );
    if (!this.entries.value.at(-1)?.text.endsWith(note)) this.print("stderr", note);
  }

  private noteLookalike(text: string): void {
    const found = text.match(LOOKALIKE)?.[0];
    if (!found) return;
    const name = found.trim() ? t(`the character "${found}"`, `文字「${found}」`) : t("a space", "スペース");
    const note = t(
      `[The command has ${name} that is not ASCII. Type it again without an input method.]\n`,
      `[コマンドに全角などの${name}が含まれています。半角で入力し直してください。]\n`,
    );
    this.print("stderr", note);
  }

  private receive({ stdout, stderr, files = {}, namespace }: Message): void {
    if (stdout) this.print("stdout", stdout);
    if (stderr) this.print("stderr", stderr);
    if (namespace) setParams({ namespace });
    for (const [name, text] of Object.entries(files)) {
      if (text === null) deleteFile(name);
      else if (!writeFile(name, text)) this.print("stderr", `${fileProblem.value}\n`);
    }
  }

  private print(kind: Entry["kind"], text: string): void {
    const all = [...this.entries.value];
    const last = all.at(-1);
    const continues = last?.kind === kind && kind !== "typed";
    if (continues && (last.text.length < PIECE_CHARACTERS || !last.text.endsWith("\n"))) {
      all[all.length - 1] = { ...last, text: bounded(last.text + text) };
    } else {
      all.push({ id: ++lastId, kind, text: bounded(text), namespace: oneNamespace() });
    }
    let characters = all.reduce((sum, entry) => sum + entry.text.length, 0);
    while (all.length > ENTRIES_MAX || (all.length > 1 && characters > CHARACTERS_MAX)) {
      characters -= all.shift()?.text.length ?? 0;
    }
    this.entries.value = all;
  }
}

function bounded(text: string): string {
  if (text.length <= CHARACTERS_MAX) return text;
  return `[${t("earlier output skipped", "これより前の出力を省略しました")}]\n${text.slice(-CHARACTERS_MAX)}`;
}
