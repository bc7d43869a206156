/** Creates objects from YAML, with a starting point for the kind that is listed. */
import { useState } from "preact/hooks";
import { oneNamespace, resourceOf } from "../../api/cluster";
import { usePermissions } from "../../api/permissions";
import type { Kind } from "../../api/types";
import { t } from "../../lib/text";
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

/** The text outlives the dialog, so that Escape loses nothing. */
export function Create({ kind }: { kind: Kind }) {
  const namespace = oneNamespace();
  const starter = `apiVersion: ${kind.apiVersion}\nkind: ${kind.kind}\nmetadata:\n  name: example\n`;
  const [text, setText] = useState(starter + (STARTERS.get(resourceOf(kind)) ?? ""));
  const [isOpen, setOpen] = useState(false);
  const permitted = usePermissions({ kind, namespace, name: "" }, ["create"]);
  const label = t("Create", "作成");
  const words = ["create", "--filename=-", ...(kind.namespaced ? [`--namespace=${namespace}`] : [])];
  return (
    <>
      <button type="button" {...permitted("create")} onClick={() => setOpen(true)}>
        {label}
      </button>
      {isOpen && (
        <Dialog wide title={`${label}: ${kind.kind}`} onClose={() => setOpen(false)}>
          <Code label={t("YAML editor", "YAMLエディター")} text={text} onChange={setText} />
          <RunCommand command={{ arguments: words, stdin: text }} label={label} disabled={!text.trim()} />
        </Dialog>
      )}
    </>
  );
}
