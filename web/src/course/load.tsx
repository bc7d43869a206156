/** A slider for the simulated load on a Service, and the CPU usage and latency that it causes. */
import { useEffect, useId, useState } from "preact/hooks";
import { call, type Problem, problemOf } from "../api/http";
import { useCall } from "../api/use-call";
import { t } from "../lib/text";
import { ProblemNote } from "../ui/status";
import { type Bar, Bars } from "./bars";
import { Timeline, type Track } from "./timeline";

const [LOAD_MAX, BARS_MAX] = [200, 12];
/** A full bar is this many times the pod's request. */
const SCALE = 3;
const SLOW_MS = 200;

/** A cluster that does not simulate the load has no latency. */
function tracksOf(load: number, ready: number, latencyMs: number | null): Track[] {
  const tracks: Track[] = [
    { name: t("Load", "負荷"), value: load, text: t(`${load}/s`, `${load}件/秒`), least: LOAD_MAX, state: "waiting" },
    { name: t("Ready pods", "ReadyなPod"), value: ready, text: `${ready}`, least: 5, state: "ok" },
  ];
  if (latencyMs === null) return tracks;
  const state = latencyMs > SLOW_MS ? "bad" : "ok";
  const text = `${latencyMs} ms`;
  return [...tracks, { name: t("Latency", "レイテンシー"), value: latencyMs, text, least: 50, state }];
}

export function Load({ service, namespace }: { service: string; namespace: string }) {
  const id = useId();
  /** The slider's position, until the cluster reports the same. */
  const [wanted, setWanted] = useState<number | null>(null);
  const [problem, setProblem] = useState<Problem | null>(null);
  const { data, error } = useCall("load", { service, namespace }, { everyMs: 800 });
  useEffect(() => {
    if (data?.load === wanted) setWanted(null);
  }, [data, wanted]);
  const send = (load: number) =>
    call("setLoad", { service, namespace, load }).then(
      () => setProblem(null),
      (thrown) => {
        setProblem(problemOf(thrown));
        setWanted(null);
      },
    );
  const load = wanted ?? data?.load ?? 0;
  const pods = data?.pods ?? [];
  const bars = pods.slice(0, BARS_MAX).map(
    ({ name, cpu, request }): Bar => ({
      name,
      share: cpu / (SCALE * (request || 1000)),
      value: request ? `${Math.round((100 * cpu) / request)}%` : `${cpu}m`,
      state: request && cpu > request ? "bad" : "ok",
    }),
  );
  const failure = problem ?? error;
  return (
    <section class="widget load">
      <div class="headline">
        <label for={id}>{t("Simulated load", "シミュレーション負荷")}</label>
        <strong>{t(`${load} requests/s`, `毎秒${load}リクエスト`)}</strong>
      </div>
      <input
        id={id}
        type="range"
        max={Math.max(LOAD_MAX, load)}
        step={10}
        value={load}
        onInput={(event) => setWanted(event.currentTarget.valueAsNumber)}
        onChange={(event) => send(event.currentTarget.valueAsNumber)}
      />
      {data && <Timeline tracks={tracksOf(data.load, data.ready, data.latencyMs)} />}
      <Bars bars={bars} mark={1 / SCALE} />
      {failure && <ProblemNote problem={failure} />}
      <small class="muted">
        {t(
          `The last two minutes, and the CPU usage of each pod (${pods.length}); the line is its request.`,
          `直近2分間の推移と、Pod ${pods.length}個のCPU使用率（縦線は要求量）`,
        )}
      </small>
    </section>
  );
}
