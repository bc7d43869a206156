/** The lessons that a teacher has put beside an exported playground, and listed in `lessons/index.txt`. */
import { useEffect, useState } from "preact/hooks";
import { call, problemOf } from "../api/http";
import { fetchFromSite, IS_PLAYGROUND, readIndex } from "../lib/site";

const FILES_MAX = 100;
/** The worker has the exact limit, which applies to the decoded text. */
const BYTES_MAX = 1 << 20;
let loading: Promise<string[]> | undefined;

async function read(name: string): Promise<Uint8Array> {
  const content = new Uint8Array(await (await fetchFromSite(`lessons/${name}`, "lessons/index.txt")).arrayBuffer());
  if (content.length > BYTES_MAX) throw new Error(`lessons/${name}: is too large for a lesson: split it`);
  return content;
}

async function load(): Promise<string[]> {
  const listed = await readIndex("lessons/index.txt");
  const problems = listed.length > FILES_MAX ? [`lessons/index.txt: only the first ${FILES_MAX} lessons are read`] : [];
  const results = await Promise.allSettled(listed.slice(0, FILES_MAX).map(read));
  const files = { names: [] as string[], contents: [] as string[] };
  results.forEach((result, place) => {
    if (result.status === "rejected") problems.push(result.reason.message);
    else {
      files.names.push(`lessons/${listed[place]}`);
      files.contents.push(Array.from(result.value, (byte) => String.fromCharCode(byte)).join(""));
    }
  });
  return [...problems, ...(await call("siteLessons", files))];
}

/** Loads them once. Returns the errors of those that cannot be used. */
export function loadSiteLessons(): Promise<string[]> {
  loading ??= IS_PLAYGROUND ? load().catch((error) => [problemOf(error).message]) : Promise.resolve([]);
  return loading;
}

/** The same errors; null while they load. */
export function useSiteLessons(): string[] | null {
  const [problems, setProblems] = useState<string[] | null>(null);
  useEffect(() => void loadSiteLessons().then(setProblems), []);
  return problems;
}
