/** The files that a teacher has put below `files/` of the site, and listed in `files.txt`. */
import { describeError } from "../api/http";
import { fetchFromSite, readIndex } from "../lib/site";
import { stored } from "../lib/storage";
import { t } from "../lib/text";
import { showsEditor } from "../workbench";
import { FILES_MAX, fileProblem, files, isRelativePath, writeFiles } from "../workbench/files";
import { readText } from "../workbench/uploads";

const INDEX = "files.txt";
/** Each is added once, so the learner's changes and deletions last. */
export const received = stored<string[]>("received", [], Array.isArray);

async function readFile(name: string): Promise<[string, string]> {
  if (!isRelativePath(name))
    throw new Error(`${INDEX}: ${name}: ${t("must be a path below files/", "files/の下のパスを指定してください")}`);
  const text = await readText(await fetchFromSite(`files/${name}`, INDEX));
  if (text === null)
    throw new Error(
      `files/${name}: ${t("is too large, or not UTF-8 text", "大きすぎるか、UTF-8のテキストではありません")}`,
    );
  return [name, text];
}

async function addFiles(): Promise<void> {
  const names = (await readIndex(INDEX)).filter((name) => !received.value.includes(name));
  if (names.length > FILES_MAX)
    throw new Error(
      t(`${INDEX}: may list at most ${FILES_MAX} files`, `${INDEX}: 指定できるファイルは${FILES_MAX}個までです`),
    );
  const results = await Promise.allSettled(names.map(readFile));
  const texts = results.flatMap((each) => (each.status === "fulfilled" ? [each.value] : []));
  if (!writeFiles(texts.filter(([name]) => !files.value.has(name)))) throw new Error(fileProblem.value);
  received.value = [...received.value, ...texts.map(([name]) => name)];
  for (const each of results) if (each.status === "rejected") throw each.reason;
}

export function addSiteFiles(): void {
  addFiles().catch((error: Error) => {
    fileProblem.value = describeError(error);
    showsEditor.value = true;
  });
}
