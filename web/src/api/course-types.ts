/** The calls of `kajitori/dashboard/course.py` and `etcd.py`. */
import type { Text } from "../lib/text";

/** By language; the key "" is for all. */
export type LessonText = Partial<Record<"en" | "ja" | "", string>>;

export interface LessonSummary {
  name: string;
  title: LessonText;
  summary: LessonText;
  chapter: LessonText;
  /** 0 if unknown. It is the limit of a timed lesson. */
  minutes: number;
  isTimed: boolean;
  stepCount: number;
}

export interface LessonStep {
  title: LessonText;
  task: LessonText;
  explanation?: LessonText;
  hint?: LessonText;
  outcome?: LessonText;
  checks: { text: LessonText; isInput: boolean }[];
  files: Record<string, string>;
  traffic: string;
  load: string;
  scoring: { start: string; solution: string } | null;
}

export interface Lesson extends LessonSummary {
  namespace: string;
  /** Whether its files are in a folder with the name of its namespace, and not in the home directory. */
  hasFolder: boolean;
  page: string;
  nodes: number;
  etcd: number;
  steps: LessonStep[];
  /** What the cluster lacks for this lesson. */
  missing: "" | "nodes" | "etcd" | "containers";
  /** Data URLs by file name. */
  pictures: Record<string, string>;
  /** Identifies the lesson's run in the cluster; empty if it has not been started. */
  run: string;
  canScore: boolean;
}

export interface StepResult {
  met: boolean[];
  /** For each check, a sentence on what is there instead; empty for none. */
  saw: string[];
  /** Markdown after a known mistake; empty for none. */
  advice: string;
  /** Once it is done, a sentence with numbers from the cluster. */
  observed: LessonText | null;
  /** What has held during the step. The next call takes it back. */
  record: object | null;
  done: boolean;
  errors: Text[];
  solution: string;
  remembered: unknown;
  run: string;
}

export interface Outcome {
  pod: string;
  status: number;
  fault: string;
  text: string;
  count: number;
}

export interface EtcdMember {
  name: string;
  votes: boolean;
  responds: boolean;
  /** The member that this one takes for the leader. */
  leader: string;
  term: number;
  commitIndex: number;
  appliedIndex: number;
}

export interface Raft {
  members: EtcdMember[];
  leader: string;
  term: number;
  needed: number;
  quorum: boolean;
  controllable: boolean;
}

export interface RaftFrame {
  ms: number;
  state: Raft;
  /** A write of the recording that has just ended. */
  write?: { ok: boolean; ms: number };
}

type Nothing = Record<string, never>;
type OfService = { namespace: string; service: string };

export interface CourseCalls {
  lessons: [Nothing, LessonSummary[]];
  /** Only the playground has it. It returns the errors of invalid lessons. */
  /** Each character of `contents` is one byte. */
  siteLessons: [{ names: string[]; contents: string[] }, Text[]];
  lesson: [{ lesson: string }, Lesson];
  startLesson: [{ lesson: string }, string];
  endLesson: [Nothing, unknown];
  checkStep: [
    { lesson: string; step: number; memory: { value?: unknown }; inputs: string[]; language: string; record?: object },
    StepResult,
  ];
  checkAttempt: [{ lesson: string }, { met: boolean[][]; hasStartingPods: boolean; run: string }];
  traffic: [{ url: string; namespace: string; count: number; language: string }, Outcome[]];
  load: [
    OfService,
    { load: number; ready: number; latencyMs: number | null; pods: { name: string; cpu: number; request: number }[] },
  ];
  setLoad: [OfService & { load: number }, unknown];
  scoring: [Nothing, { source: string; error: Text; decisions: { pod: string; scores: Record<string, number> }[] }];
  installScoring: [{ lesson: string; source: string }, unknown];
  etcd: [Nothing, Raft | null];
  controlEtcd: [{ name: string; verb: "start" | "stop" }, unknown];
  etcdRecording: [Nothing, { etcd: string; frames: RaftFrame[] }];
}
