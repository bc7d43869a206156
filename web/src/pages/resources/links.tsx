/** The URLs at which an object opens. */
import { kindOf, named } from "../../api/cluster";
import type { Ref } from "../../api/types";
import { useCall } from "../../api/use-call";
import { t } from "../../lib/text";
import { ObjectLink } from "../../parts/object-link";
import { Card, Table } from "../../ui/layout";

export const EXPOSED = ["services", "ingresses.networking.k8s.io", "gateways.gateway.networking.k8s.io"];

export function Links({ target }: { target: Ref }) {
  const links = useCall("links", named(target), { everyMs: 5000 }).data;
  const isIngress = target.kind.kind === "Ingress";
  if (!links?.some((each) => isIngress || each.url)) return null;
  const head = isIngress ? [t("Host and path", "ホストとパス"), "URL", "Service"] : [t("Port", "ポート"), "URL"];
  const rows = links.map(({ rule, url, service }) => [
    rule,
    url && (
      <a key="url" href={url} target="_blank" rel="noreferrer">
        {url}
      </a>
    ),
    service && (
      <span key="service">
        <ObjectLink kind={kindOf("services")} namespace={target.namespace} name={service.name} />:
        {service.port.name || service.port.number}
      </span>
    ),
  ]);
  return (
    <Card title={isIngress ? t("Rules", "ルール") : t("Addresses on the host", "ホストからのアドレス")}>
      <Table head={head} rows={rows.map((cells) => cells.slice(0, head.length))} />
    </Card>
  );
}
