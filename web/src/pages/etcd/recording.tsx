/** Replays a run with real members, which `./run raft` has recorded. */
import { useEffect, useState } from "preact/hooks";
import type { RaftFrame } from "../../api/course-types";
import { useCall } from "../../api/use-call";
import { t } from "../../lib/text";
import { IconButton } from "../../ui/controls";
import { Await } from "../../ui/status";
import { Events, eventsOf } from "./events";
import { Members } from "./members";

const TICK_MS = 100;
const seconds = (ms: number) => `${(ms / 1000).toFixed(1)}${t(" s", "秒")}`;

export function Recording({ isFallback }: { isFallback?: boolean }) {
  return (
    <Await result={useCall("etcdRecording", {})}>
      {({ etcd, frames }) => (
        <>
          <p class="callout recording">
            <strong>
              {t(
                "This is a recording, not your cluster.",
                "これは記録の再生で、現在のクラスターの状態ではありません。",
              )}
            </strong>
            {isFallback && t("This cluster has no embedded etcd. ", "このクラスターには組み込みのetcdがありません。")}
            {t(
              `Three real members of etcd ${etcd} stored a cluster. The leader was stopped, then a second member, and then both were started again.`,
              `本物のetcd ${etcd}の3つのメンバーで、リーダーを停止し、さらにもう1つを停止してから、両方を起動し直したときの記録です。`,
            )}
          </p>
          <Player frames={frames} />
        </>
      )}
    </Await>
  );
}

function Player({ frames }: { frames: RaftFrame[] }) {
  const end = frames.at(-1)?.ms ?? 0;
  const [ms, setMs] = useState(0);
  const [isWanted, setWanted] = useState(false);
  const isPlaying = isWanted && ms < end;
  useEffect(() => {
    if (!isPlaying) return;
    const timer = setInterval(() => setMs((old) => Math.min(old + TICK_MS, end)), TICK_MS);
    return () => clearInterval(timer);
  }, [isPlaying, end]);
  const past = frames.filter((frame, place) => place === 0 || frame.ms <= ms);
  const marks = frames.filter((frame, place) => eventsOf(frame, frames[place - 1]).length > 0).map((each) => each.ms);
  const seek = (to: number) => {
    setWanted(false);
    setMs(to);
  };
  const play = () => {
    if (ms >= end) setMs(0);
    setWanted(!isPlaying);
  };
  const state = past.at(-1)?.state;
  return (
    <>
      <div class="raft-player">
        <button type="button" class="primary" onClick={play}>
          {isPlaying ? t("Pause", "一時停止") : t("Play", "再生")}
        </button>
        <IconButton
          icon="previous"
          label={t("Previous event", "前の出来事")}
          onClick={() => seek(marks.findLast((each) => each < ms) ?? 0)}
        />
        <IconButton
          icon="next"
          label={t("Next event", "次の出来事")}
          onClick={() => seek(marks.find((each) => each > ms) ?? end)}
        />
        <input
          type="range"
          aria-label={t("Time in the recording", "再生位置")}
          aria-valuetext={seconds(ms)}
          max={Math.ceil(end / TICK_MS) * TICK_MS}
          step={TICK_MS}
          value={ms}
          onInput={(event) => seek(event.currentTarget.valueAsNumber)}
        />
        <time>{`${seconds(Math.min(ms, end))} / ${seconds(end)}`}</time>
      </div>
      {state && <Members state={state} />}
      <Events frames={past} time={seconds} />
    </>
  );
}
