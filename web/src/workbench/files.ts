/** The editor's files. They stay in the browser, and are sent with each command, which may read and write them. */
import { computed, signal } from "@preact/signals";
import { stored } from "../lib/storage";
import { count, t } from "../lib/text";

/** The same bounds are in `kajitori/dashboard/commands.py`. */
export const FILES_MAX = 1000;
export const CHARACTERS_MAX = 1_000_000;

const isEntry = (each: unknown) =>
  Array.isArray(each) && each.length === 2 && each.every((part) => typeof part === "string");
export const fileEntries = stored<[string, string][]>(
  "files",
  [],
  (value) => Array.isArray(value) && value.every(isEntry),
);

export const files = computed<ReadonlyMap<string, string>>(() => new Map(fileEntries.value));
export const currentFile = stored("file", "", (value) => typeof value === "string");
/** Why the last write was rejected; empty if it was not. */
export const fileProblem = signal("");
/** What the last upload did. */
export const fileNote = signal("");

export function isFileName(name: string): boolean {
  return name.split("/").every((part) => /^\.?[\p{L}\p{N}_][\p{L}\p{N}_.-]{0,99}$/u.test(part));
}

/** Whether it stays below the home directory. A command may write names that the editor's dialog does not offer. */
export const isRelativePath = (name: string) => !/(^|\/)\.{0,2}(\/|$)/.test(name);

export function fitsInEditor(texts: [name: string, text: string][]): boolean {
  return texts.length <= FILES_MAX && texts.reduce((sum, [, text]) => sum + text.length, 0) <= CHARACTERS_MAX;
}

/** Returns whether the text was kept. Otherwise `fileProblem` has the reason. */
export function writeFile(name: string, text: string): boolean {
  return (files.peek().get(name) === text && !fileProblem.peek()) || writeFiles([[name, text]]);
}

/** Keeps all of them, or none. */
export function writeFiles(texts: [name: string, text: string][]): boolean {
  const name = `${texts[0]?.[0]}${texts.length > 1 ? ", …" : ""}`;
  const changed = [...new Map([...fileEntries.peek(), ...texts])];
  fileNote.value = "";
  const fits = fitsInEditor(changed);
  if (fits) fileEntries.value = changed;
  fileProblem.value = fits
    ? ""
    : t(
        `${name} is not saved: the editor holds ${FILES_MAX} files with ${count(CHARACTERS_MAX)} characters in all. Shorten it, or delete another file.`,
        `${name} は保存されていません。エディターに保存できるのは${FILES_MAX}ファイル、合計${count(CHARACTERS_MAX)}文字までです。内容を短くするか、ほかのファイルを削除してください。`,
      );
  return fits;
}

export function deleteFile(name: string): void {
  fileEntries.value = fileEntries.peek().filter(([each]) => each !== name);
  fileProblem.value = "";
}

/** `app.yaml`, or `app-2.yaml` if that exists. */
export function unusedName(name: string, taken: { has(name: string): boolean } = files.peek()): string {
  let found = name;
  for (let number = 2; taken.has(found); number++) found = name.replace(/(\.[^./]*)?$/, `-${number}$1`);
  return found;
}
