/** Adds the files and folders that the learner drops onto the page, or chooses in the editor. */
import { several, t } from "../lib/text";
import { openFile, showPane } from ".";
import { CHARACTERS_MAX, fileNote, fileProblem, files, unusedName, writeFiles } from "./files";

type Upload = [path: string, file: Blob];
export type Uploads = AsyncIterable<Upload> | Upload[];
/** A larger folder is rejected without reading the rest. */
const ENTRIES_MAX = 5000;
const NAMES_SHOWN = 3;

async function* walk(entries: FileSystemEntry[]): AsyncGenerator<Upload> {
  for (const entry of entries) {
    if (entry.isFile) {
      const file = await new Promise<File>((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject));
      yield [entry.fullPath.slice(1), file];
    } else if (!entry.name.startsWith(".") || entry.name === ".dockerignore") {
      const reader = (entry as FileSystemDirectoryEntry).createReader();
      const read = () => new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
      for (let batch = await read(); batch.length > 0; batch = await read()) yield* walk(batch);
    }
  }
}

/** Null for a file that is not UTF-8 text, or that could never fit. */
export async function readText(file: Blob): Promise<string | null> {
  if (file.size > CHARACTERS_MAX) return null;
  const text = await file.text();
  return text.includes("\0") || text.includes("\ufffd") ? null : text.replaceAll("\r\n", "\n");
}

const listSome = (names: string[]) =>
  names.slice(0, NAMES_SHOWN).join(", ") + (names.length > NAMES_SHOWN ? ", …" : "");

/** Adds all that are text, or none. A file of the learner is never replaced. */
async function add(uploads: Uploads): Promise<void> {
  const texts: [string, string][] = [];
  const skipped: string[] = [];
  let characters = 0;
  for await (const [path, file] of uploads) {
    if (texts.length + skipped.length === ENTRIES_MAX)
      throw new Error(t("The folder has too many files.", "フォルダー内のファイルが多すぎます。"));
    const text = await readText(file);
    if (text === null) skipped.push(path.normalize());
    else texts.push([path.normalize(), text]);
    characters += text?.length ?? 0;
    if (characters > CHARACTERS_MAX) break;
  }
  const taken = new Set([...files.value.keys(), ...texts.map(([path]) => path)]);
  const named = texts
    .sort()
    .map(([path, text]): [string, string] => [
      (files.value.get(path) ?? text) === text ? path : unusedName(path, taken),
      text,
    ]);
  if (!writeFiles(named)) return;
  if (named[0]) openFile(named[0][0]);
  const renamed = listSome(named.map(([name]) => name).filter((name) => !taken.has(name)));
  fileNote.value = [
    t(`Added ${several(named.length, "file")}.`, `${named.length}個のファイルを追加しました。`),
    renamed && t(`Renamed to keep yours: ${renamed}.`, `同名のファイルがあるため名前を変更: ${renamed}。`),
    listSome(skipped) &&
      t(
        `Too large or not UTF-8 text: ${listSome(skipped)}`,
        `大きすぎるか、UTF-8のテキストでないため除外: ${listSome(skipped)}`,
      ),
  ].join(" ");
}

export function upload(uploads: Uploads): void {
  showPane("editor");
  add(uploads).catch((error: Error) => {
    fileProblem.value = error.message;
  });
}

/** Returns the function that stops it. */
export function acceptDrops(take: (uploads: Uploads) => void): () => void {
  const listening = new AbortController();
  const handle = (event: DragEvent) => {
    if (!event.dataTransfer?.types.includes("Files") || document.querySelector("dialog[open]")) return;
    event.preventDefault();
    event.stopPropagation();
    if (event.type === "drop")
      take(walk([...event.dataTransfer.items].flatMap((item) => item.webkitGetAsEntry() ?? [])));
  };
  for (const name of ["dragover", "drop"] as const)
    addEventListener(name, handle, { capture: true, signal: listening.signal });
  return () => listening.abort();
}
