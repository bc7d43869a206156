import type { Health } from "../api/types";
import { t } from "../lib/text";
import { Icon } from "./icon";

const ICONS = { ok: "check", done: "minus", waiting: "dots", bad: "alert" } as const;

export function healthText(health: Health): string {
  return {
    ok: t("Healthy", "正常"),
    done: t("Finished", "完了"),
    waiting: t("Not ready", "処理中"),
    bad: t("Failing", "異常"),
    "": "",
  }[health];
}

/** Each state has a symbol and a name, so colour is never the only sign. */
export function HealthMark({ health }: { health: Health }) {
  if (!health) return null;
  return (
    <span class={`mark ${health}`} role="img" aria-label={healthText(health)} title={healthText(health)}>
      <Icon name={ICONS[health]} />
    </span>
  );
}

export function HealthBadge({ health, text }: { health: Health; text?: string }) {
  if (!health && !text) return null;
  return (
    <span class={`badge ${health}`}>
      {health && <Icon name={ICONS[health]} />}
      {text ?? healthText(health)}
    </span>
  );
}
