/** What happened between one state of the members and the next. */
import type { RaftFrame } from "../../api/course-types";
import type { Health } from "../../api/types";
import { milliseconds, t } from "../../lib/text";
import { HealthMark } from "../../ui/health";
import { Card } from "../../ui/layout";

export function eventsOf({ state, write }: RaftFrame, previous: RaftFrame | undefined): [Health, string][] {
  const before = previous?.state;
  const events: [Health, string][] = [];
  for (const { name, responds } of state.members) {
    if (responds === (before?.members.find((each) => each.name === name)?.responds ?? true)) continue;
    if (responds) events.push(["ok", t(`${name} responds again.`, `${name}が復帰しました。`)]);
    else events.push(["bad", t(`${name} has stopped responding.`, `${name}が応答しなくなりました。`)]);
  }
  if (state.quorum !== (before?.quorum ?? true)) {
    if (state.quorum) events.push(["ok", t("A majority is back.", "過半数のメンバーが戻りました。")]);
    else events.push(["bad", t("The quorum is lost.", "クォーラムが失われました。")]);
  }
  const { leader, term } = state;
  if (leader && !before)
    events.push(["ok", t(`${leader} leads term ${term}.`, `ターム${term}のリーダーは${leader}です。`)]);
  else if (leader && (leader !== before?.leader || term !== before.term))
    events.push([
      "ok",
      t(`${leader} has won the election for term ${term}.`, `${leader}がターム${term}のリーダーに選ばれました。`),
    ]);
  else if (!leader && before?.leader)
    events.push(["waiting", t("There is no leader.", "リーダーがいなくなりました。")]);
  if (write) {
    const time = milliseconds(write.ms);
    if (write.ok) events.push(["ok", t(`A write succeeded after ${time}.`, `書き込みが${time}で成功しました。`)]);
    else events.push(["bad", t(`A write failed after ${time}.`, `書き込みが${time}後に失敗しました。`)]);
  }
  return events;
}

export function Events({ frames, time }: { frames: RaftFrame[]; time(ms: number): string }) {
  const events = frames.flatMap((frame, place) =>
    eventsOf(frame, frames[place - 1]).map(([health, text]) => ({ health, text, ms: frame.ms })),
  );
  return (
    <Card title={t("What happened, newest first", "経過（新しい順）")}>
      <ol class="raft-events">
        {events.toReversed().map(({ health, text, ms }) => (
          <li key={`${ms}${text}`}>
            <time>{time(ms)}</time>
            <HealthMark health={health} />
            {text}
          </li>
        ))}
      </ol>
    </Card>
  );
}
