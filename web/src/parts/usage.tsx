import type { Calls, Detail } from "../api/types";
import { useCall } from "../api/use-call";
import { bytes, cores, t } from "../lib/text";
import { Card } from "../ui/layout";
import { Plot } from "../ui/plot";
import { Await } from "../ui/status";

const SAMPLE_MS = 5000;

export function UsageCard({ of, limits = {} }: { of: Calls["usage"][0]; limits?: Detail["limits"] }) {
  const result = useCall("usage", of, { everyMs: SAMPLE_MS });
  const isMissing = result.data?.length === 0 || result.error?.code === 404 || result.error?.code === 503;
  return (
    <Card title={t("Usage", "リソース使用量")}>
      {result.error?.code === 403 ? (
        <p class="muted">
          {t("You do not have the permission to read these metrics.", "このメトリクスを閲覧する権限がありません。")}
        </p>
      ) : isMissing ? (
        <p class="muted">
          {t(
            "There are no metrics. They need running containers, and on other clusters metrics-server.",
            "メトリクスがありません。実行中のコンテナが必要です。ほかのクラスターではmetrics-serverも必要です。",
          )}
        </p>
      ) : (
        <Await result={result}>
          {(samples) => (
            <div class="plots">
              <Plot title="CPU" points={samples.map(([time, cpu]) => [time, cpu])} format={cores} limit={limits.cpu} />
              <Plot
                title={t("Memory", "メモリ")}
                points={samples.map(([time, , memory]) => [time, memory])}
                format={bytes}
                limit={limits.memory}
              />
            </div>
          )}
        </Await>
      )}
    </Card>
  );
}
