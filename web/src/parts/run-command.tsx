/** Shows a kubectl command and runs exactly that. */
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { type Action, RUNNING_MAX, running, startAction } from "../api/actions";
import type { Command } from "../api/http";
import type { ChangeQuery } from "../api/types";
import { useCall } from "../api/use-call";
import { shellLine, t } from "../lib/text";
import { CommandLine, IconButton } from "../ui/controls";
import { HealthBadge } from "../ui/health";
import { Icon } from "../ui/icon";
import { Scroller } from "../ui/layout";
import { journeyUrl } from "./change";

type Subject = Pick<ChangeQuery, "namespace" | "resource" | "name">;

interface Props {
  command: Command;
  label: string;
  danger?: boolean;
  disabled?: boolean;
  /** The object whose write can be followed afterwards. */
  subject?: Subject;
  onSuccess?(): void;
  /** The fields of the form. */
  children?: ComponentChildren;
}

/** Those that were still running when their dialog closed. Of those that have succeeded, only the last stays. */
const inBackground = signal<Action[]>([]);

function continueInBackground(action: Action): void {
  inBackground.value = [...inBackground.value.filter((each) => each.state.value !== "succeeded"), action];
}

export function RunCommand({ command, label, danger, disabled, subject, onSuccess, children }: Props) {
  const [last, setLast] = useState<Action | null>(null);
  const [mounted] = useState<{ action?: Action }>({});
  useEffect(
    () => () => {
      if (mounted.action?.state.value === "running") continueInBackground(mounted.action);
    },
    [mounted],
  );
  // "Done" holds only for the command that ran. The output of a failure stays while the user corrects the mistake.
  const isOutdated = last?.state.value === "succeeded" && JSON.stringify(last.command) !== JSON.stringify(command);
  const action = isOutdated ? null : last;
  const state = action?.state.value;
  const isSpent = state === "running" || state === "succeeded";
  const mustWait = !isSpent && running.value >= RUNNING_MAX;

  async function start(event: Event) {
    event.preventDefault();
    if (isSpent || disabled || mustWait) return;
    const started = startAction(command, subject?.namespace);
    mounted.action = started;
    setLast(started);
    await started.ended;
    if (started.state.value === "succeeded") onSuccess?.();
  }

  return (
    <form class="run" onSubmit={start}>
      {children}
      <CommandLine words={["kubectl", ...(action && isSpent ? action.command : command).arguments]} />
      {command.stdin && (
        <details>
          <summary>{t("The manifest", "マニフェスト")}</summary>
          <Scroller class="output" label={t("The manifest", "マニフェスト")}>
            <pre>{command.stdin}</pre>
          </Scroller>
        </details>
      )}
      {action && action.lines.value.length > 0 && (
        <Scroller class="output" label={t("Output", "出力")}>
          <pre>{action.lines.value.join("\n")}</pre>
        </Scroller>
      )}
      <div class="buttons">
        <button
          type="submit"
          class={danger ? "danger" : "primary"}
          disabled={disabled && !isSpent}
          aria-disabled={isSpent || mustWait}
        >
          {label}
        </button>
        <Progress action={action} />
        {mustWait && (
          <span class="muted">
            {t(
              "Wait for a running command to end, or stop it.",
              "実行中のコマンドが終わるのを待つか、中断してください。",
            )}
          </span>
        )}
      </div>
      {state === "succeeded" && subject && !!action?.revision && <JourneyLink {...subject} after={action.revision} />}
    </form>
  );
}

function Progress({ action }: { action: Action | null }) {
  const state = action?.state.value;
  return (
    <>
      <span role="status">
        {state === "running" && <HealthBadge health="waiting" text={t("Running…", "実行中…")} />}
        {state === "succeeded" && <HealthBadge health="ok" text={t("Done", "完了")} />}
        {state === "failed" && <HealthBadge health="bad" text={t("Failed", "失敗")} />}
      </span>
      {state === "running" && (
        <button type="button" onClick={() => action?.abort.abort()}>
          {t("Stop the command", "コマンドを中断")}
        </button>
      )}
    </>
  );
}

export function BackgroundActions() {
  if (inBackground.value.length === 0) return null;
  const dismiss = (action: Action) => {
    inBackground.value = inBackground.value.filter((each) => each !== action);
  };
  return (
    <ul class="forwards actions" aria-label={t("Commands", "コマンド")}>
      {inBackground.value.map((each) => (
        <li key={each.abort}>
          <code>{shellLine(["kubectl", ...each.command.arguments])}</code>
          <Progress action={each} />
          <span lang="en">{each.lines.value.at(-1)}</span>
          {each.state.value !== "running" && (
            <IconButton icon="cross" label={t("Close", "閉じる")} onClick={() => dismiss(each)} />
          )}
        </li>
      ))}
    </ul>
  );
}

/** A link to the journey of a user's write `after` a revision; nothing without a journal. */
export function JourneyLink(query: Subject & { after: number }) {
  const { data } = useCall("changes", { ...query, actor: "user", limit: 1, detail: "none" });
  const change = data?.items[0];
  if (!data) return null;
  if (!change)
    return (
      <p class="muted">
        {t("No change of this object was recorded.", "このオブジェクトへの変更は記録されていません。")}
      </p>
    );
  return (
    <a class="onward" href={journeyUrl(change)}>
      {t("Follow this write step by step", "この書き込みの流れを追う")} <Icon name="arrow" />
    </a>
  );
}
