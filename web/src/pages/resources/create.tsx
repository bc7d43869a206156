/** Creates objects from YAML, with a starting point for the kind that is listed. */

import { useState } from "preact/hooks";
import { namespace as chosenNamespace, oneNamespace, resourceOf } from "../../api/cluster";
import { usePermissions } from "../../api/permissions";
import type { Kind } from "../../api/types";
import { t } from "../../lib/text";
import { guardUnload } from "../../lib/unsaved";
import { RunCommand } from "../../parts/run-command";
import { Code } from "../../ui/code";
import { Dialog } from "../../ui/controls";

const STARTERS = new Map(
  Object.entries({
    configmaps: "data:\n  key: value\n",
    secrets: "stringData:\n  key: value\n",
    pods: "spec:\n  containers:\n  - name: main\n    image: nginx:stable\n",
    services: "spec:\n  selector:\n    app: example\n  ports:\n  - port: 80\n",
    "deployments.apps": `spec:
  replicas: 2
  selector:
    matchLabels:
      app: example
  template:
    metadata:
      labels:
        app: example
    spec:
      containers:
      - name: main
        image: nginx:stable
`,
  }),
);

/** Edited texts by kind, until their objects are created. They outlive the dialog and the view. */
const drafts = new Map<string, string>();
guardUnload(() => drafts.size > 0);

export function Create({ kind }: { kind: Kind }) {
  const namespace = oneNamespace();
  const resource = resourceOf(kind);
  // With all namespaces, the manifest names its own, and a flag would contradict it.
  const hasFlag = kind.namespaced && chosenNamespace() !== "";
  const place = kind.namespaced && !hasFlag ? `  namespace: ${namespace}\n` : "";
  const head = `apiVersion: ${kind.apiVersion}\nkind: ${kind.kind}\nmetadata:\n  name: example\n${place}`;
  const [edited, setEdited] = useState(drafts.get(resource));
  const text = edited ?? head + (STARTERS.get(resource) ?? "");
  const setText = (typed: string) => {
    drafts.set(resource, typed);
    setEdited(typed);
  };
  const forget = () => drafts.get(resource) === text && drafts.delete(resource);
  const [isOpen, setOpen] = useState(false);
  const permitted = usePermissions({ kind, namespace, name: "" }, ["create"]);
  const label = t("Create", "作成");
  const words = ["create", "--filename=-", ...(hasFlag ? [`--namespace=${namespace}`] : [])];
  return (
    <>
      <button type="button" {...permitted("create")} onClick={() => setOpen(true)}>
        {label}
      </button>
      {isOpen && (
        <Dialog wide title={`${label}: ${kind.kind}`} onClose={() => setOpen(false)}>
          <Code label={t("YAML editor", "YAMLエディター")} text={text} onChange={setText} />
          <RunCommand
            command={{ arguments: words, stdin: text }}
            label={label}
            disabled={!text.trim()}
            onSuccess={forget}
          />
        </Dialog>
      )}
    </>
  );
}
