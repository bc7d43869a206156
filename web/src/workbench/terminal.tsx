/** The terminal pane. Several terminals let one command watch while another one changes the cluster. */
import { signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { IS_PLAYGROUND } from "../lib/site";
import { stored } from "../lib/storage";
import { t } from "../lib/text";
import { RealClusterNote, SAYS_MISSING } from "../playground/real-cluster";
import { IconButton } from "../ui/controls";
import { promptRequest } from ".";
import { OutputLinks } from "./output-links";
import { Prompt } from "./prompt";
import { Session } from "./session";

/** Each has a Web Worker for its shell. */
const SESSIONS_MAX = 3;
const CHOICES_MAX = 50;
const NEAR_END_PX = 40;

/** On a phone, hardly a table would stay readable. */
const wraps = stored("wrap", innerWidth >= 700, (value) => typeof value === "boolean");
const current = signal(new Session());
const sessions = signal([current.value]);

function add(): Session {
  const session = new Session();
  sessions.value = [...sessions.value, session];
  return session;
}

function choose(session: Session): void {
  current.value = session;
  promptRequest.value = {};
}

/** A terminal that can take a command. If all are busy, the shown one. */
function idleSession(): Session {
  const idle = [current.value, ...sessions.value].find((each) => !each.running.value);
  return idle ?? (sessions.value.length < SESSIONS_MAX ? add() : current.value);
}

/** Whether an error or a note since the last command says that the playground lacks something. */
function lacksSomething({ entries: { value: entries } }: Session): boolean {
  const latest = entries.slice(entries.findLastIndex((each) => each.kind === "typed") + 1);
  return latest.some((each) => each.kind === "stderr" && SAYS_MISSING.test(each.text));
}

export default function TerminalPane() {
  const session = current.value;
  const screen = useRef<HTMLDivElement>(null);
  const input = useRef<HTMLTextAreaElement>(null);
  const follows = useRef(true);
  const lastTop = useRef(0);
  const request = promptRequest.value;
  useEffect(() => {
    if (!request || request !== promptRequest.peek()) return;
    promptRequest.value = null;
    if (request.text !== undefined) {
      const idle = idleSession();
      current.value = idle;
      if (request.run && !idle.running.value) idle.run(request.text);
      else idle.draft.value = request.text;
    }
    follows.current = true;
    input.current?.focus();
  });
  // Reading the draft renders the pane for each key, which scrolls the prompt into view.
  const draft = session.draft.value;
  const choices = session.choices.value.draft === draft ? session.choices.value.words : [];
  // biome-ignore lint/correctness/useExhaustiveDependencies: these values are the triggers
  useLayoutEffect(() => {
    follows.current = true;
  }, [draft, session]);
  useLayoutEffect(() => {
    if (follows.current) screen.current?.scrollTo(0, screen.current.scrollHeight);
  });
  useEffect(() => {
    // The editor opens beside the terminal, and its lines wrap.
    const box = screen.current as HTMLDivElement;
    const observer = new ResizeObserver(() => follows.current && box.scrollTo(0, box.scrollHeight));
    observer.observe(box);
    return () => observer.disconnect();
  }, []);
  return (
    <section class="pane terminal-pane" aria-label={t("Terminal", "ターミナル")}>
      <div class="pane-bar">
        {sessions.value.map((each, place) => (
          <button key={each.id} type="button" class="tab" aria-pressed={each === session} onClick={() => choose(each)}>
            {t("Terminal", "ターミナル")} {place + 1}
            {each.running.value && <span class="activity" role="img" aria-label={t("running", "実行中")} />}
          </button>
        ))}
        {sessions.value.length < SESSIONS_MAX && (
          <IconButton icon="plus" label={t("New terminal", "新しいターミナル")} onClick={() => choose(add())} />
        )}
        <span class="buttons">
          {session.running.value && (
            <button
              type="button"
              onClick={() => {
                session.stop();
                choose(session);
              }}
            >
              {t("Stop", "停止")}
            </button>
          )}
          <button
            type="button"
            class="tab-key"
            onClick={() => {
              if (input.current) session.complete(input.current);
              choose(session);
            }}
          >
            Tab
          </button>
          <button
            type="button"
            class="tab"
            aria-pressed={wraps.value}
            onClick={() => {
              wraps.value = !wraps.value;
            }}
          >
            {t("Wrap", "折り返し")}
          </button>
          <button type="button" onClick={() => session.clear()}>
            {t("Clear", "クリア")}
          </button>
        </span>
      </div>
      {/* biome-ignore lint/a11y/noStaticElementInteractions: the prompt itself takes the keyboard's focus */}
      {/* biome-ignore lint/a11y/useKeyWithClickEvents: the same */}
      <div
        ref={screen}
        class="screen"
        onClick={() => getSelection()?.isCollapsed && input.current?.focus({ preventScroll: true })}
        onScroll={({ currentTarget: box }) => {
          // The event of our own scrolling can arrive after the lines have grown, so only moving up stops following.
          const isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < NEAR_END_PX;
          follows.current = isAtEnd || (follows.current && box.scrollTop >= lastTop.current);
          lastTop.current = box.scrollTop;
        }}
      >
        {session.entries.value.length === 0 && (
          <p class="hint">
            {t(
              "Try kubectl get nodes, or help for all commands. Tab completes, ↑ recalls a command, and Shift+Enter starts a new line.",
              "kubectl get nodes を試してみましょう。help でコマンドの一覧、↑ で履歴を表示します。Tabで補完、Shift+Enterで改行します。",
            )}
          </p>
        )}
        <div role="log" class={wraps.value ? "wrapped" : ""} aria-label={t("Output", "出力")} lang="en">
          {session.entries.value.map((entry) => (
            <pre key={entry.id} class={entry.kind}>
              {entry.kind === "typed" && <span class="sign">{entry.prompt}</span>}
              <OutputLinks text={entry.text} />
            </pre>
          ))}
        </div>
        {IS_PLAYGROUND && lacksSomething(session) && <RealClusterNote />}
        <Prompt session={session} input={input} />
        <p class="hint choices" aria-live="polite">
          {choices.slice(0, CHOICES_MAX).map((word) => (
            <span key={word}>{word}</span>
          ))}
          {choices.length > CHOICES_MAX && "…"}
        </p>
      </div>
    </section>
  );
}
