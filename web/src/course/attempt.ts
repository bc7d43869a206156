/**
 * Evaluates the attempt at a timed lesson silently, and ends it.
 *
 * One sample is no fair score: containers start again after every reload. So a task loses its point only in a settled
 * result, which is the same twice in a row while no pod is starting.
 */
import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { call, type Problem, problemOf } from "../api/http";
import { Rejected } from "../api/transport";
import { sleep } from "../api/use-call";
import { t } from "../lib/text";
import { commandsEnded } from "../workbench";
import { type Attempt, completed, passedSteps, progress, recordSolved } from "./progress";
import { loadSiteLessons } from "./site-lessons";

const TICK_MS = 200;
/** The pauses between samples. The end of a command cuts them short. */
const [UNSETTLED_MS, SETTLED_MS] = [1000, 5000];
/** How many samples each waits for a settled result. On a slow device, loading alone would use up a time limit. */
const [FINISH_SAMPLES, EXPORT_SAMPLES] = [60, 10];

/** Why the last scoring failed. */
export const scoringProblem = signal<Problem | null>(null);
export const isFinishing = signal(false);

class Scorer {
  isStopped = false;
  private isSettled = false;
  /** The latest settled result, or the one with which the page was closed. */
  private baseline: boolean[][];
  /** The last sample as JSON; empty if a pod was starting. */
  private previous = "";
  /** Samples are taken one at a time, so that an older one never replaces a newer one. */
  private queue: Promise<unknown> = Promise.resolve();

  constructor(private readonly run: string) {
    this.baseline = this.attempt?.provisional ?? [];
  }

  /** Undefined once it is scored, or another run has begun. */
  private get attempt(): Attempt | undefined {
    const { run, attempt } = progress.peek();
    return run === this.run && !attempt?.met && !this.isStopped ? attempt : undefined;
  }

  private get hasTime(): boolean {
    return Date.now() < (this.attempt?.endsAt ?? 0);
  }

  /** Takes samples until the time is up. If it ran out while the page was closed, the saved result is the score. */
  async follow(): Promise<void> {
    // A saved attempt may have no result yet.
    if (!(this.hasTime || this.attempt?.provisional)) return await this.finish();
    let commands = commandsEnded.peek();
    let dueAt = 0;
    let isOpen = this.hasTime;
    while (isOpen) {
      await sleep(TICK_MS);
      // The last sample begins after the deadline, so it sees every command before that.
      isOpen = this.hasTime;
      if (isOpen && performance.now() < dueAt && commands === commandsEnded.peek()) continue;
      commands = commandsEnded.peek();
      // After a failure, the last result stays.
      await this.sample().catch(() => {});
      dueAt = performance.now() + (this.isSettled ? SETTLED_MS : UNSETTLED_MS);
    }
    await (this.attempt?.provisional ? this.end() : this.finish());
  }

  async settle(samplesMax: number): Promise<void> {
    this.previous = "";
    await this.sample();
    for (let taken = 1; taken < samplesMax && this.attempt && !this.isSettled; taken++) {
      await sleep(UNSETTLED_MS);
      await this.sample();
    }
  }

  async finish(): Promise<void> {
    if (!this.attempt) return;
    scoringProblem.value = null;
    isFinishing.value = true;
    try {
      await this.settle(FINISH_SAMPLES);
      this.end();
    } catch (error) {
      scoringProblem.value = problemOf(error);
    }
    isFinishing.value = false;
  }

  private sample(): Promise<void> {
    const taken = this.queue.then(() => this.evaluate());
    this.queue = taken.catch(() => {});
    return taken;
  }

  private async evaluate(): Promise<void> {
    await loadSiteLessons();
    if (!this.attempt) return;
    const { run, met, hasStartingPods } = await call("checkAttempt", { lesson: this.attempt.lesson });
    if (!this.attempt) return;
    if (run !== this.run) {
      const message = t(
        "The lesson's namespace was deleted: start again.",
        "レッスンのNamespaceが削除されています。やり直してください。",
      );
      throw new Rejected({ code: 404, reason: "NotFound", message });
    }
    const sample = hasStartingPods ? "" : JSON.stringify(met);
    this.isSettled = sample !== "" && sample === this.previous;
    this.previous = sample;
    if (this.isSettled) this.baseline = met;
    const kept = passedSteps(this.baseline);
    const provisional = met.map((checks, place) => checks.map((isMet) => isMet || kept.includes(place)));
    if (JSON.stringify(provisional) === JSON.stringify(this.attempt.provisional)) return;
    progress.value = { ...progress.value, attempt: { ...this.attempt, provisional } };
  }

  private end(): void {
    if (!this.attempt) return;
    const { provisional: met = [], ...attempt } = this.attempt;
    progress.value = { ...progress.value, attempt: { ...attempt, met } };
    recordSolved(attempt.lesson, passedSteps(met));
    completed.value = [...new Set([...completed.value, attempt.lesson])];
  }
}

let scorer: Scorer | undefined;

export const finishAttempt = () => void scorer?.finish();

/** Brings the provisional result up to date. If that fails, the last one stays. */
export async function updateAttempt(): Promise<void> {
  await scorer?.settle(EXPORT_SAMPLES).catch(() => {});
}

/** Follows the attempt, also while the lesson panel is closed. */
export function AttemptScorer() {
  const { run } = progress.value;
  useEffect(() => {
    const own = new Scorer(run);
    scorer = own;
    void own.follow();
    return () => {
      own.isStopped = true;
    };
  }, [run]);
  return null;
}
