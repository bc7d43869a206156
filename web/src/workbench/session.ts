/** One terminal: its output, its prompt and its running command. It outlives the pane that shows it. */

import { signal } from "@preact/signals";
import { oneNamespace } from "../api/cluster";
import { openTerminal } from "../api/live";
import { progress } from "../course/progress";
import { isExamRunning } from "../lib/exam";
import { language } from "../lib/preferences";
import { setParams } from "../lib/router";
import { stored } from "../lib/storage";
import { t, translate } from "../lib/text";
import { Interpreter } from "../lib/workers";
import { commandsEnded } from ".";
import { requests } from "./requests";
import { describeOversized, syncFiles, syncProblem } from "./sync";

/** Older output is dropped. */
const CHARACTERS_MAX = 200_000;
const ENTRIES_MAX = 500;
/** Output is appended in pieces of this size, so that the browser lays out only the last one again. */
const PIECE_CHARACTERS = 4000;
/** A program may print thousands of pieces in a second. */
const RENDER_MS = 50;
const HISTORY_MAX = 200;
const HISTORY_ENTRY_MAX = 5000;
/** What an input method or a word processor puts in place of spaces, punctuation, backslashes and letters. */
const LOOKALIKE =
  /[\u00a0\u00a5\u2010-\u2015\u2018-\u201d\u2026\u203e\u2212\u3000-\u3002\u3008-\u3011\u301c\u30fb\uff01-\uff65\uffe3\uffe5]|(?<=[ -~])[\u30fc\uff70]/;

export const history = stored<string[]>(
  "history",
  [],
  (value) => Array.isArray(value) && value.every((each) => typeof each === "string"),
);

export interface Entry {
  id: number;
  kind: "typed" | "stdout" | "stderr";
  text: string;
  /** What stood before a typed text. */
  prompt: string;
}

/** See `kajitori/dashboard/terminals.py`. */
interface Message {
  stdout?: string;
  stderr?: string;
  namespace?: string;
  note?: string;
  prompt?: string | null;
  engine?: string;
  ask?: number;
  name?: string;
  params?: unknown;
  exit?: number;
  completion?: Completion;
}

interface Completion {
  /** The text before the cursor, which ends with `word`. */
  line: string;
  word: string;
  candidates: string[];
}

let lastId = 0;

function workspace() {
  const { run, folder } = progress.value;
  return {
    isExam: isExamRunning.value,
    namespace: oneNamespace(),
    language: language.value,
    lesson: folder ? { run, folder } : {},
  };
}

export class Session {
  readonly id = ++lastId;
  readonly entries = signal<Entry[]>([]);
  readonly draft = signal("");
  /** What Tab offered for a draft. */
  readonly choices = signal({ draft: "", words: [] as string[] });
  readonly running = signal<AbortController | null>(null);
  /** The prompt of a running program that waits for a line. */
  readonly reading = signal<string | null>(null);
  /** That of the last command, for transcripts. */
  exitCode = 0;
  private readonly send = openTerminal({
    receive: (messages: Message[]) => {
      for (const message of messages) this.receive(message);
    },
    lost: () => {
      if (this.running.value) this.receive({ note: t("the connection was lost\n", "接続が切れました\n"), exit: 0 });
    },
  });
  private readonly interpreter = new Interpreter((engine) => this.send({ engine }));
  /** What `entries` shows after the next `render`. */
  private printed: Entry[] = [];
  private completing: HTMLTextAreaElement | undefined;
  private timer = 0;
  private command = "";
  /** A command waits for the editor's files, and what follows it must not overtake it. */
  private queue: Promise<unknown> = Promise.resolve();
  private saveNote = "";

  get prompt(): string {
    return this.reading.value ?? `${oneNamespace()} $ `;
  }

  /** Runs a command, or gives a line to the program that waits for one. */
  run(text: string): void {
    const { value: prompt } = this.reading;
    this.exitCode = 0;
    this.print("typed", text);
    if (text.trim() && text.length <= HISTORY_ENTRY_MAX && prompt !== "") {
      history.value = [...history.value.filter((each) => each !== text), text].slice(-HISTORY_MAX);
    }
    if (text.trim() === "clear" && prompt !== "") {
      this.clear();
    } else if (prompt !== null) {
      this.enter(`${text}\n`);
    } else if (text.trim()) {
      this.command = text;
      this.running.value = new AbortController();
      this.interpreter.start();
      const message = { run: text, ...workspace() };
      this.queue = this.queue.then(syncFiles).then(() => this.send(message));
    }
  }

  /** The Tab key. */
  complete(box: HTMLTextAreaElement): void {
    if (this.running.value) return;
    this.completing = box;
    this.send({ complete: box.value.slice(0, box.selectionStart), ...workspace() });
  }

  /** Adds what all candidates share, and lists them. */
  private insertCompletion({ line, word, candidates }: Completion): void {
    const box = this.completing;
    let [shared] = candidates;
    if (!box || !shared || box.value.slice(0, box.selectionStart) !== line) return;
    for (const each of candidates) while (!each.startsWith(shared)) shared = shared.slice(0, -1);
    if (candidates.length === 1 && !/[/=]$|^-[^=]*$/.test(shared)) shared += " ";
    box.setRangeText(shared.slice(word.length), line.length, line.length, "end");
    this.draft.value = box.value;
    this.choices.value = { draft: box.value, words: candidates.length > 1 ? candidates : [] };
  }

  /** An empty text is Ctrl-D. */
  enter(text: string): void {
    this.reading.value = null;
    this.send({ enter: text });
  }

  /** Ctrl-C: ends the running command, or drops the text on the prompt. */
  interrupt(): void {
    if (this.running.value) this.queue = this.queue.then(() => this.send({ interrupt: true }));
    if (this.running.value && this.reading.value === null) {
      this.print("stderr", "^C\n");
    } else {
      this.print("typed", `${this.draft.value}^C`);
      this.draft.value = "";
    }
  }

  /** Unlike Ctrl-C, this also leaves the shell of a container. */
  stop(): void {
    if (this.reading.value) this.enter("");
    else this.interrupt();
  }

  clear(): void {
    this.printed = [];
    this.render();
  }

  /** For Enter while a command runs. The text stays on the prompt. */
  noteBusy(): void {
    const note = t(
      "[A command is still running. Ctrl-C stops it.]\n",
      "[前のコマンドを実行中です。Ctrl-Cで停止できます。]\n",
    );
    if (!this.printed.at(-1)?.text.endsWith(note)) this.print("stderr", note);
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

  private receive(message: Message): void {
    const { engine, ask, prompt, exit } = message;
    if (engine) this.interpreter.send(engine);
    if (ask) void this.reply(message);
    if (message.completion) this.insertCompletion(message.completion);
    this.show(message);
    if (exit) this.noteLookalike(this.command);
    if (prompt === undefined && exit === undefined) return;
    this.render();
    this.reading.value = prompt ?? null;
    if (exit !== undefined) void this.end(exit);
  }

  /** The prompt returns when the command's files are saved. */
  private async end(exitCode: number): Promise<void> {
    await syncFiles();
    const note = describeOversized() || translate(syncProblem.value);
    if (note && note !== this.saveNote) this.print("stderr", `${note}\n`);
    this.saveNote = note;
    this.render();
    this.exitCode = exitCode;
    this.running.value?.abort();
    this.running.value = null;
    commandsEnded.value++;
  }

  private async reply({ ask: reply, name = "", params }: Message): Promise<void> {
    const { signal: ended } = this.running.value ?? new AbortController();
    try {
      this.send({ reply, result: await requests[name]?.(params as never, ended) });
    } catch (error) {
      this.send({ reply, error: (error as Error).message });
    }
  }

  private show({ stdout, stderr, note, namespace }: Message): void {
    if (note) this.print("stderr", note);
    if (stdout) this.print("stdout", stdout);
    if (stderr) this.print("stderr", stderr);
    if (namespace) setParams({ namespace });
  }

  private print(kind: Entry["kind"], text: string): void {
    const all = this.printed;
    const last = all.at(-1);
    const continues = last?.kind === kind && kind !== "typed";
    if (continues && (last.text.length < PIECE_CHARACTERS || !last.text.endsWith("\n"))) {
      all[all.length - 1] = { ...last, text: bounded(last.text + text) };
    } else {
      all.push({ id: ++lastId, kind, text: bounded(text), prompt: this.prompt });
    }
    let characters = all.reduce((sum, entry) => sum + entry.text.length, 0);
    while (all.length > ENTRIES_MAX || (all.length > 1 && characters > CHARACTERS_MAX)) {
      characters -= all.shift()?.text.length ?? 0;
    }
    if (kind === "typed") this.render();
    else this.timer ||= setTimeout(() => this.render(), RENDER_MS);
  }

  private render(): void {
    clearTimeout(this.timer);
    this.timer = 0;
    this.entries.value = [...this.printed];
  }
}

function bounded(text: string): string {
  if (text.length <= CHARACTERS_MAX) return text;
  return `[${t("earlier output skipped", "これより前の出力を省略しました")}]\n${text.slice(-CHARACTERS_MAX)}`;
}
