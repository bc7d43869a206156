/** The members of the cluster's etcd, or a recording where it has none. */
import { useEffect, useState } from "preact/hooks";
import { canWrite } from "../../api/cluster";
import type { Raft, RaftFrame } from "../../api/course-types";
import { call } from "../../api/http";
import { useAction } from "../../api/use-action";
import { useCall } from "../../api/use-call";
import { href, segments } from "../../lib/router";
import { clockTime, t } from "../../lib/text";
import { PageHeader } from "../../ui/layout";
import { Await, ProblemNote } from "../../ui/status";
import { Events, eventsOf } from "./events";
import { Members } from "./members";
import { Recording } from "./recording";

const EVERY_MS = 300;
const FRAMES_MAX = 50;

export function EtcdPage() {
  const isRecording = segments()[1] === "recording";
  const live = useCall("etcd", isRecording ? null : {}, { everyMs: (state) => (state ? EVERY_MS : 0) });
  const isForbidden = live.error?.code === 403;
  return (
    <div class="page">
      <PageHeader
        title={t("etcd and Raft", "etcdとRaft")}
        lead={t(
          "The members elect a leader, and a write counts once a majority has stored it.",
          "メンバーは選挙でリーダーを決めます。書き込みは、過半数のメンバーが保存した時点で確定します。",
        )}
      >
        {live.data && <a href={href(["etcd", "recording"])}>{t("Watch a recorded failure", "障害時の記録を再生")}</a>}
      </PageHeader>
      {isForbidden && (
        <p class="callout">
          {t(
            "You do not have the permission to see this cluster's members.",
            "このクラスターのメンバーを閲覧する権限がありません。",
          )}
        </p>
      )}
      {isRecording || isForbidden ? (
        <Recording />
      ) : (
        <Await result={live}>
          {(state) => (state ? <Live state={state} isStale={live.error !== undefined} /> : <Recording isFallback />)}
        </Await>
      )}
    </div>
  );
}

function Live({ state, isStale }: { state: Raft; isStale: boolean }) {
  const [frames, setFrames] = useState<RaftFrame[]>([]);
  useEffect(() => {
    const frame = { ms: Date.now(), state };
    setFrames((old) => (eventsOf(frame, old.at(-1)).length > 0 ? [...old, frame].slice(-FRAMES_MAX) : old));
  }, [state]);
  const action = useAction();
  const control = (name: string, verb: "start" | "stop") => action.run(() => call("controlEtcd", { name, verb }));
  return (
    <>
      <Members state={state} isStale={isStale} onControl={state.controllable && canWrite() ? control : undefined} />
      {action.problem && <ProblemNote problem={action.problem} />}
      <Events frames={frames} time={clockTime} />
    </>
  );
}
