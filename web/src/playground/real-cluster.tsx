/** The way on from whatever the playground lacks. A site may lack the manual, whose `real-cluster.md` says more. */
import { useState } from "preact/hooks";
import { t } from "../lib/text";
import { Dialog, ShellLine } from "../ui/controls";
import { Table } from "../ui/layout";

/** How programs and notes say that something is missing. The note on a lesson's made-up image does not count. */
export const SAYS_MISSING =
  /available (here|in the playground)|(?<!programs are )not simulated|ここでは.{0,60}使えません|使えるのは.{0,200}だけです|(?<!中のプログラムは)シミュレートされていません/;

const START = ['pipx install ".[node]"', "kajitori up --detach --wait", "kajitori kubeconfig --merge"];
const SUBSTITUTES: [tutorial: string, kajitori: string][] = [
  ["minikube start, k3d cluster create", "kajitori up --detach --wait"],
  ["minikube service NAME", "kubectl port-forward service/NAME 8080:PORT"],
  ["eval $(minikube docker-env); docker build", "kajitori image build . -t NAME --load"],
  ["minikube dashboard", "kajitori dashboard"],
  ["minikube delete, k3d cluster delete", "kajitori down --purge"],
];

export function RealClusterNote() {
  const [isOpen, setOpen] = useState(false);
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: this only keeps the terminal from taking the focus
    // biome-ignore lint/a11y/useKeyWithClickEvents: the same
    <div class="hint" onClick={(event) => event.stopPropagation()}>
      {t("A real cluster can do what is missing here. ", "ここにない機能も、本物のクラスターなら使えます。")}
      <button type="button" class="in-output" onClick={() => setOpen(true)}>
        {t("How to start one", "起動する方法")}
      </button>
      {isOpen && (
        <Dialog title={t("Continue on a real cluster", "本物のクラスターで続ける")} onClose={() => setOpen(false)}>
          <p>
            {t(
              "A real cluster runs any image, and works with Helm and your other tools. On Linux, run this in a clone of Kajitori's repository:",
              "本物のクラスターでは、どのイメージも動き、Helmなどのツールも使えます。Linuxでは、Kajitoriのリポジトリをクローンして次を実行します。",
            )}
          </p>
          {START.map((line) => (
            <ShellLine key={line} line={line} />
          ))}
          <p>
            {t(
              "Then follow a tutorial for minikube or k3d. Its kubectl and Helm commands stay the same; replace these:",
              "minikubeやk3d向けの教材は、kubectlとHelmのコマンドをそのまま使えます。次のコマンドだけ読み替えてください。",
            )}
          </p>
          <Table
            head={[t("In the tutorial", "教材のコマンド"), "Kajitori"]}
            rows={SUBSTITUTES.map((row) => row.map((each) => <code key={each}>{each}</code>))}
          />
          <p class="muted">
            {t(
              "The manual's page “From the playground to a real cluster” has the required packages, Ingress, and the ways for macOS and Windows.",
              "必要なパッケージ、Ingress、macOSとWindowsでの方法は、マニュアルの「プレイグラウンドから本物のクラスターへ」にあります。",
            )}
          </p>
        </Dialog>
      )}
    </div>
  );
}
