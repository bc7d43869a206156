/** The files that a teacher has put below `files/` of the site, and listed in `files.txt`. */
import { fetchFromSite, readIndex } from "../lib/site";
import { stored } from "../lib/storage";
import { showsEditor } from "../workbench";
import { FILES_MAX, fileProblem, files, isRelativePath, writeFiles } from "../workbench/files";
import { readText } from "../workbench/uploads";

const INDEX = "files.txt";
/** Each is added once, so the learner's changes and deletions last. */
export const received = stored<string[]>("received", [], Array.isArray);

async function readFile(name: string): Promise<[string, string]> {
  if (!isRelativePath(name)) throw new Error(`${INDEX}: ${name}: must be a path below files/`);
  const text = await readText(await fetchFromSite(`files/${name}`, INDEX));
  if (text === null) throw new Error(`files/${name}: is too large, or not UTF-8 text`);
  return [name, text];
}

async function addFiles(): Promise<void> {
  const names = (await readIndex(INDEX)).filter((name) => !received.value.includes(name));
  if (names.length > FILES_MAX) throw new Error(`${INDEX}: may list at most ${FILES_MAX} files`);
  const results = await Promise.allSettled(names.map(readFile));
  const texts = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  if (!writeFiles(texts.filter(([name]) => !files.value.has(name)))) throw new Error(fileProblem.value);
  received.value = [...received.value, ...texts.map(([name]) => name)];
  for (const each of results) if (each.status === "rejected") throw each.reason;
}

export function addSiteFiles(): void {
  addFiles().catch((error: Error) => {
    fileProblem.value = error.message;
    showsEditor.value = true;
  });
}
