/** Shows one entry of the journal. */

import { CLUSTER_SCOPE, kindOf } from "../api/cluster";
import type { Change } from "../api/types";
import { href } from "../lib/router";
import { count, t } from "../lib/text";
import { DiffLines } from "../ui/code";
import { Icon } from "../ui/icon";

const FIELDS_MAX = 40;

export function journeyUrl(change: Change): string {
  return href(["journey", change.namespace || CLUSTER_SCOPE, change.revision]);
}

export function subjectOf(change: Change): string {
  return `${kindOf(change.resource)?.kind ?? change.resource} ${change.name}`;
}

export function describe(change: Change): string {
  const subject = subjectOf(change);
  if (change.subresource === "eviction") return t(`Evicted ${subject}`, `${subject}を退避`);
  if (change.type === "created") return t(`Created ${subject}`, `${subject}を作成`);
  if (change.type === "deleted") return t(`Deleted ${subject}`, `${subject}を削除`);
  if (change.verb.startsWith("delete")) return t(`Began to delete ${subject}`, `${subject}の削除を開始`);
  if (change.subresource === "binding") return t(`Bound ${subject} to a node`, `${subject}をノードに割り当て`);
  if (change.subresource === "scale") return t(`Scaled ${subject}`, `${subject}をスケール`);
  if (change.subresource === "status") return t(`Reported the status of ${subject}`, `${subject}のステータスを更新`);
  return t(`Changed ${subject}`, `${subject}を変更`);
}

export function actorName({ actor }: Change): string {
  if (actor.name === "a simulated node") return t("simulated kubelet", "シミュレーションノードのkubelet");
  return actor.name || t("unknown", "不明");
}

export function Actor({ change }: { change: Change }) {
  const { type } = change.actor;
  return (
    <span class={`actor by-${type}`} title={change.user}>
      <Icon name={type === "unknown" ? "why" : type} />
      <span>{actorName(change)}</span>
    </span>
  );
}

export function Difference({ fields }: { fields: Change["changes"] }) {
  if (fields === null) {
    return (
      <p class="muted">{t("The difference is no longer in the journal.", "差分はジャーナルに残っていません。")}</p>
    );
  }
  if (!fields?.length) return null;
  const more = count(fields.length - FIELDS_MAX);
  return (
    <ul class="difference">
      {fields.slice(0, FIELDS_MAX).map((field) => (
        <li key={field.path}>
          <span class="path">{field.path}</span>
          {field.old !== undefined && <del>{field.old}</del>}
          {field.old !== undefined && field.new !== undefined && <span class="muted">→</span>}
          {field.new !== undefined && <ins>{field.new}</ins>}
          {field.lines && <DiffLines lines={field.lines} />}
          {!!field.moreLines && (
            <span class="muted">{t(`${count(field.moreLines)} more lines`, `ほか${count(field.moreLines)}行`)}</span>
          )}
        </li>
      ))}
      {fields.length > FIELDS_MAX && <li class="muted">{t(`${more} more fields`, `ほか${more}個のフィールド`)}</li>}
    </ul>
  );
}
