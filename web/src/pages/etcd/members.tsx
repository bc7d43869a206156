import type { EtcdMember, Raft } from "../../api/course-types";
import type { Health } from "../../api/types";
import { count, t } from "../../lib/text";
import { HealthBadge } from "../../ui/health";
import { Icon } from "../../ui/icon";
import { FactList } from "../../ui/layout";

/** The newest entries of the log that each card shows. */
const ENTRIES = 6;
type Control = (name: string, verb: "start" | "stop") => void;

function verdict({ quorum, leader }: Raft): [Health, string] {
  if (!quorum) return ["bad", t("No quorum: writes have stopped", "クォーラム喪失：書き込みは停止しています")];
  if (!leader) return ["waiting", t("No leader: writes wait for an election", "リーダー不在：書き込みは選挙待ちです")];
  return ["ok", t("Writes are committed", "書き込みをコミットできます")];
}

function role(member: EtcdMember, state: Raft): [Health, string] {
  if (!member.responds) return ["bad", t("No response", "応答なし")];
  if (member.name === state.leader) return ["ok", t("Leader", "リーダー")];
  if (!member.votes) return ["done", t("Learner", "ラーナー")];
  if (!member.leader) return ["waiting", t("Has no leader", "リーダー不在")];
  return ["", t(`Follower of ${member.leader}`, `${member.leader}のフォロワー`)];
}

export function Members({ state, isStale, onControl }: { state: Raft; isStale?: boolean; onControl?: Control }) {
  const voters = state.members.filter((each) => each.votes);
  const responding = voters.filter((each) => each.responds).length;
  const stale: [Health, string] = ["done", t("Last known state", "最後に取得した状態")];
  const [health, text] = isStale ? stale : verdict(state);
  const newest = Math.max(ENTRIES, ...state.members.map((each) => each.commitIndex));
  return (
    <>
      <p class={`quorum ${health}`} role="status">
        <strong>{text}</strong>
        {t(
          `${responding} of ${voters.length} members respond; the quorum is ${state.needed}.`,
          `${voters.length}メンバー中${responding}メンバーが応答しています（クォーラムは${state.needed}）。`,
        )}
      </p>
      <ul class="members">
        {state.members.map((member) => {
          const [own, name] = role(member, state);
          const value = (number: number) => (member.responds ? count(number) : "–");
          const verb = member.responds ? t("Stop", "停止") : t("Start", "起動");
          return (
            <li key={member.name} class={`card member ${own}`}>
              <div class="headline">
                <Icon name="store" />
                <h2>{member.name}</h2>
                <HealthBadge health={own} text={name} />
              </div>
              <FactList
                facts={[
                  [t("Term", "ターム"), value(member.term)],
                  [t("Commit index", "コミットインデックス"), value(member.commitIndex)],
                  [t("Applied index", "適用済みインデックス"), value(member.appliedIndex)],
                ]}
              />
              <div class="entries" aria-hidden="true">
                {Array.from({ length: ENTRIES }, (_, place) => newest - ENTRIES + 1 + place).map((index) => (
                  <span key={index} class={index <= member.commitIndex ? "committed" : ""}>
                    {index <= member.commitIndex && String(index).slice(-4)}
                  </span>
                ))}
              </div>
              {onControl && (
                <button
                  type="button"
                  aria-label={`${verb} ${member.name}`}
                  onClick={() => onControl(member.name, member.responds ? "stop" : "start")}
                >
                  {verb}
                </button>
              )}
            </li>
          );
        })}
      </ul>
    </>
  );
}
