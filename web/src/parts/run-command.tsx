/** Shows a kubectl command and runs exactly that. */
import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Command, problemOf, runKubectl } from "../api/http";
import type { ChangeQuery } from "../api/types";
import { useCall } from "../api/use-call";
import { t } from "../lib/text";
import { CommandLine } from "../ui/controls";
import { HealthBadge } from "../ui/health";
import { Icon } from "../ui/icon";
import { Scroller } from "../ui/layout";
import { journeyUrl } from "./change";

const LINES_MAX = 200;

interface Props {
  command: Command;
  label: string;
  danger?: boolean;
  disabled?: boolean;
  /** Whether the command was run before this view was opened. */
  hasSucceeded?: boolean;
  onStart?(): void;
  onSuccess?(): void;
  /** Shown after the command has succeeded. */
  children?: ComponentChildren;
}

export function RunCommand({ command, label, danger, disabled, hasSucceeded, onStart, onSuccess, children }: Props) {
  const [run, setRun] = useState<{ command: Command; state: "running" | "succeeded" | "failed" } | null>(
    hasSucceeded ? { command, state: "succeeded" } : null,
  );
  const [lines, setLines] = useState<string[]>([]);
  const abort = useMemo(() => new AbortController(), []);
  useEffect(() => () => abort.abort(), [abort]);
  const isSpent = run !== null && run.state !== "failed";

  async function start() {
    if (isSpent) return;
    const print = (line: string) => setLines((old) => [...old, line].slice(-LINES_MAX));
    onStart?.();
    setLines([]);
    setRun({ command, state: "running" });
    const succeeded = await runKubectl(command, print, abort.signal).catch((error) => print(problemOf(error).message));
    setRun({ command, state: succeeded ? "succeeded" : "failed" });
    if (succeeded) onSuccess?.();
  }

  return (
    <div class="run">
      <CommandLine words={["kubectl", ...(isSpent ? run.command : command).arguments]} />
      {command.stdin && (
        <details>
          <summary>{t("The manifest", "マニフェスト")}</summary>
          <Scroller class="output" label={t("The manifest", "マニフェスト")}>
            <pre>{command.stdin}</pre>
          </Scroller>
        </details>
      )}
      {lines.length > 0 && (
        <Scroller class="output" label={t("Output", "出力")}>
          <pre>{lines.join("\n")}</pre>
        </Scroller>
      )}
      <div class="buttons">
        <button
          type="button"
          class={danger ? "danger" : "primary"}
          disabled={disabled && !isSpent}
          aria-disabled={isSpent}
          onClick={start}
        >
          {label}
        </button>
        <span role="status">
          {run?.state === "running" && <HealthBadge health="waiting" text={t("Running…", "実行中…")} />}
          {run?.state === "succeeded" && <HealthBadge health="ok" text={t("Done", "完了")} />}
          {run?.state === "failed" && <HealthBadge health="bad" text={t("Failed", "失敗")} />}
        </span>
      </div>
      {run?.state === "succeeded" && children}
    </div>
  );
}

/** A link to the journey of the latest write by a user; nothing without a journal. */
export function JourneyLink(query: Pick<ChangeQuery, "namespace" | "resource" | "name">) {
  const change = useCall("changes", { ...query, actor: "user", limit: 1, detail: "none" }).data?.items[0];
  if (!change) return null;
  return (
    <a class="onward" href={journeyUrl(change)}>
      {t("Follow this write step by step", "この書き込みの流れを追う")} <Icon name="arrow" />
    </a>
  );
}
