/** The lessons that a teacher has put beside an exported playground, and listed in `lessons/index.txt`. */
import { useEffect, useState } from "preact/hooks";
import { call, problemOf } from "../api/http";
import { BASE, IS_PLAYGROUND } from "../lib/site";

const FILES_MAX = 100;
let loading: Promise<string[]> | undefined;

async function read(name: string): Promise<string> {
  const response = await fetch(`${BASE}lessons/${encodeURIComponent(name)}`, { cache: "no-cache" });
  if (!response.ok) throw new Error(`lessons/${name}: HTTP ${response.status}: check its name in lessons/index.txt`);
  return response.text();
}

async function load(): Promise<string[]> {
  const lines = (await read("index.txt")).split("\n").map((line) => line.trim());
  const listed = lines.filter((line) => line && !line.startsWith("#"));
  const problems = listed.length > FILES_MAX ? [`lessons/index.txt: only the first ${FILES_MAX} lessons are read`] : [];
  const results = await Promise.allSettled(listed.slice(0, FILES_MAX).map(read));
  const files = { names: [] as string[], texts: [] as string[] };
  results.forEach((result, place) => {
    if (result.status === "rejected") problems.push(result.reason.message);
    else {
      files.names.push(`lessons/${listed[place]}`);
      files.texts.push(result.value);
    }
  });
  return [...problems, ...(await call("siteLessons", files))];
}

/** The errors of those that cannot be used; null while they load. */
export function useSiteLessons(): string[] | null {
  const [problems, setProblems] = useState<string[] | null>(IS_PLAYGROUND ? null : []);
  useEffect(() => {
    if (!IS_PLAYGROUND) return;
    loading ??= load().catch((error) => [problemOf(error).message]);
    void loading.then(setProblems);
  }, []);
  return problems;
}
