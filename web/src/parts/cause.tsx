/** One finding of `kajitori why`: the cause, its evidence, the write before it, and the fix. */
import type { Cause, PrecedingChange, WithNotes } from "../api/types";
import { language } from "../lib/preferences";
import { clockTime, t } from "../lib/text";
import { ShellLine } from "../ui/controls";
import { Scroller } from "../ui/layout";

const CATEGORIES: Record<string, string> = {
  scheduling: "スケジューリング",
  image: "イメージ",
  volume: "ボリューム",
  config: "設定",
  probe: "Probe",
  device: "デバイス",
  network: "ネットワーク",
  crash: "クラッシュ",
  node: "ノード",
  quota: "クォータ",
  admission: "アドミッション",
  workload: "ワークロード",
  access: "権限",
  deletion: "削除",
};

export function Finding({ cause }: { cause: Cause }) {
  const message = t("", cause.ja.message === cause.message ? "" : cause.ja.message);
  return (
    <div class={`cause ${cause.state}`}>
      <p>
        <strong>{cause.reason}</strong>{" "}
        <span class="badge">{t(cause.category, CATEGORIES[cause.category] ?? cause.category)}</span>{" "}
        {cause.state === "unknown" && <span class="badge">{t("not certain", "未確定")}</span>}
        {cause.state === "progressing" && <span class="badge">{t("in progress", "進行中")}</span>}
      </p>
      {message && <p>{message}</p>}
      {(!message || cause.ja.original) && (
        <p lang="en" class={message ? "muted" : ""}>
          {cause.message}
        </p>
      )}
      {cause.evidence.map(({ source, text }) => (
        <figure key={source + text} class="evidence" lang="en">
          <figcaption class="muted">{source}</figcaption>
          <Scroller class="output" label={source}>
            <pre>{text}</pre>
          </Scroller>
        </figure>
      ))}
      {cause.change && <Preceding change={cause.change} />}
      <Advice label={t("Fix", "対処")} text={cause.fix} japanese={cause.ja.fix} />
      <Advice label={t("Risk", "リスク")} text={cause.risk} japanese={cause.ja.risk} />
      <Advice label={t("Owner", "管理元")} text={cause.owner} japanese={cause.ja.owner} />
      {cause.command && (
        <details>
          <summary>{t("The command for this fix", "対処のコマンド")}</summary>
          <ShellLine line={cause.command} />
        </details>
      )}
    </div>
  );
}

const VALUE_MAX = 100;
const shownValue = (value: unknown) => JSON.stringify(value)?.slice(0, VALUE_MAX) ?? t("none", "なし");

function Preceding({ change: { object, type, time, user, fields } }: { change: PrecedingChange }) {
  const [subject, at] = [`${object.kind} ${object.name}`, clockTime(time)];
  const paths = fields.map((field) => `${field.path} (${shownValue(field.old)} → ${shownValue(field.new)})`).join(", ");
  const verb = { created: "作成", updated: "変更", deleted: "削除" }[type];
  return (
    <p>
      {t(`Before this, ${user} ${type} ${subject} at ${at}`, `この前の${at}に、${user}が${subject}を${verb}しています`)}
      {paths && `: ${paths}`}
    </p>
  );
}

export function Advice({ label, text, japanese }: { label: string; text: string; japanese: string }) {
  if (!text) return null;
  const shown = t(text, japanese);
  return (
    <p class="fix">
      <strong>{label}</strong>
      <span lang={shown === text ? "en" : "ja"}>
        {shown.split("`").map((piece, place) => (place % 2 ? <code key={piece}>{piece}</code> : piece))}
      </span>
    </p>
  );
}

export const notesOf = (result: WithNotes) => (language.value === "ja" ? result.ja.notes : result.notes);
