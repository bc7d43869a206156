/** The lessons that a teacher has put beside an exported playground, and listed in `lessons/index.txt`. */

import { useEffect, useState } from "preact/hooks";
import type { LessonText } from "../api/course-types";
import { call, problemOf, textOf } from "../api/http";
import { fetchFromSite, IS_PLAYGROUND, readIndex, Unreachable } from "../lib/site";
import { stored } from "../lib/storage";
import { type Text, TranslatedError } from "../lib/text";
import { isListOf, isRecord, isText } from "../lib/validation";
import { isLessonName, isStep } from "./progress";

const FILES_MAX = 100;
/** The worker has the exact limit, which applies to the decoded text. */
const BYTES_MAX = 1 << 20;
let loading: Promise<Text[]> | undefined;

export interface Heading {
  name: string;
  title: LessonText;
  stepCount: number;
}

function isHeading(value: unknown): boolean {
  if (!(isRecord(value) && isRecord(value.title))) return false;
  return isLessonName(value.name) && isStep(value.stepCount) && Object.values(value.title).every(isText);
}

/** Those of the lessons that were started, so that an export has their results although the site cannot be reached. */
export const headings = stored<Heading[]>("headings", [], (value) => isListOf(value, isHeading));

export function rememberHeading({ name, title, stepCount }: Heading): void {
  headings.value = [...headings.value.filter((each) => each.name !== name), { name, title, stepCount }];
}

/** Whether the last load has failed for a reason that may pass. */
export const isSiteUnreachable = () => IS_PLAYGROUND && loading === undefined;

function describeFailure(error: unknown): Text {
  if (error instanceof Unreachable) loading = undefined;
  return textOf(problemOf(error));
}

async function read(name: string): Promise<Uint8Array> {
  const content = new Uint8Array(await (await fetchFromSite(`lessons/${name}`, "lessons/index.txt")).arrayBuffer());
  if (content.length > BYTES_MAX)
    throw new TranslatedError(
      `lessons/${name}: is too large for a lesson: split it`,
      `lessons/${name}: レッスンとしては大きすぎます。分割してください`,
    );
  return content;
}

async function load(): Promise<Text[]> {
  const listed = await readIndex("lessons/index.txt");
  const problems: Text[] = [];
  if (listed.length > FILES_MAX)
    problems.push({
      en: `lessons/index.txt: only the first ${FILES_MAX} lessons are read`,
      ja: `lessons/index.txt: 読み込むのは、最初の${FILES_MAX}個のレッスンだけです`,
    });
  const results = await Promise.allSettled(listed.slice(0, FILES_MAX).map(read));
  const files = { names: [] as string[], contents: [] as string[] };
  results.forEach((result, place) => {
    if (result.status === "rejected") problems.push(describeFailure(result.reason));
    else {
      files.names.push(`lessons/${listed[place]}`);
      files.contents.push(Array.from(result.value, (byte) => String.fromCharCode(byte)).join(""));
    }
  });
  return [...problems, ...(await call("siteLessons", files))];
}

/** Loads them once, or again after a failure of the network. Returns the errors of those that cannot be used. */
export function loadSiteLessons(): Promise<Text[]> {
  loading ??= IS_PLAYGROUND ? load().catch((error) => [describeFailure(error)]) : Promise.resolve([]);
  return loading;
}

/** The same errors; null while they load. */
export function useSiteLessons(): Text[] | null {
  const [problems, setProblems] = useState<Text[] | null>(null);
  useEffect(() => void loadSiteLessons().then(setProblems), []);
  return problems;
}
