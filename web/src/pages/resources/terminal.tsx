/** A shell in a container, over the channels of `v4.channel.k8s.io`. */

import { FitAddon } from "@xterm/addon-fit";
import { Terminal as Xterm } from "@xterm/xterm";
import { useEffect, useRef, useState } from "preact/hooks";
import { openSocket } from "../../api/http";
import { usePermissions } from "../../api/permissions";
import type { Container, Ref } from "../../api/types";
import { styleNonce } from "../../lib/preferences";
import { param, setParams } from "../../lib/router";
import { t, translate } from "../../lib/text";
import { CommandLine, Select } from "../../ui/controls";
import { ProblemNote } from "../../ui/status";

const [STDIN, STATUS, RESIZE] = [0, 3, 4];
const PENDING_BYTES_MAX = 2 ** 20;

/** xterm.js creates its style elements when it opens, and has no option for a nonce. */
function openWithNonce(terminal: Xterm, parent: HTMLElement): void {
  const create = document.createElement.bind(document);
  document.createElement = (tag: string) => Object.assign(create(tag), tag === "style" ? { nonce: styleNonce } : {});
  try {
    terminal.open(parent);
  } finally {
    Reflect.deleteProperty(document, "createElement");
  }
}

/** A browser reads a socket at any speed. Output that the terminal cannot keep up with is dropped, with a notice. */
function boundedWriter(terminal: Xterm): (bytes: Uint8Array) => void {
  let pending = 0;
  let isDropping = false;
  return (bytes) => {
    const isFull = pending > PENDING_BYTES_MAX;
    if (isFull && !isDropping) terminal.write(`\r\n[${t("output skipped", "出力を省略しました")}]\r\n`);
    isDropping = isFull;
    if (isFull) return;
    pending += bytes.length;
    terminal.write(bytes, () => {
      pending -= bytes.length;
    });
  };
}

/** Returns the function that closes the shell. `onEnd` gets the reason if it failed or was cut off. */
function openShell(parent: HTMLElement, query: URLSearchParams, onEnd: (failure: string) => void): () => void {
  const { fontFamily, backgroundColor, color } = getComputedStyle(parent);
  const theme = { background: backgroundColor, foreground: color };
  const terminal = new Xterm({
    screenReaderMode: true,
    fontFamily,
    fontSize: 13,
    theme,
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  openWithNonce(terminal, parent);
  // The shell needs Tab, so Shift+Tab leaves the terminal.
  terminal.attachCustomKeyEventHandler((event) => !(event.key === "Tab" && event.shiftKey));
  const socket = openSocket(`/terminal?${query}`);
  socket.binaryType = "arraybuffer";
  const send = (channel: number, text: string) => {
    if (socket.readyState === WebSocket.OPEN)
      socket.send(new TextEncoder().encode(String.fromCharCode(channel) + text));
  };
  const resize = () => {
    fit.fit();
    send(RESIZE, JSON.stringify({ Width: terminal.cols, Height: terminal.rows }));
  };
  const observer = new ResizeObserver(resize);
  observer.observe(parent);
  const write = boundedWriter(terminal);
  let failure = t("The connection to the shell was lost.", "シェルとの接続が切れました。");
  socket.onopen = resize;
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
    const bytes = new Uint8Array(data);
    if (bytes[0] !== STATUS) write(bytes.subarray(1));
    else if (bytes.length > 1)
      failure = translate(JSON.parse(new TextDecoder().decode(bytes.subarray(1))).message ?? "");
  };
  socket.onclose = () => onEnd(failure);
  terminal.onData((text) => send(STDIN, text));
  terminal.focus();
  return () => {
    socket.onclose = null;
    socket.close();
    observer.disconnect();
    terminal.dispose();
  };
}

/** The shell starts only on request, because a link must not run anything. */
export default function Terminal({
  target,
  containers,
  initial,
}: {
  target: Ref;
  containers: Container[];
  initial: string;
}) {
  const { namespace, name } = target;
  const permitted = usePermissions(target, ["create/exec"]);
  const container = param("container") || initial;
  const parent = useRef<HTMLDivElement>(null);
  const close = useRef(() => {});
  const [state, setState] = useState<{ isOpen: boolean; failure: string; hasEnded?: boolean }>({
    isOpen: false,
    failure: "",
  });
  useEffect(() => () => close.current(), []);
  const start = () => {
    close.current();
    if (!parent.current) return;
    setState({ isOpen: true, failure: "" });
    const query = new URLSearchParams({ namespace, pod: name, container });
    close.current = openShell(parent.current, query, (failure) =>
      setState({ isOpen: false, failure, hasEnded: !failure }),
    );
  };
  const stop = () => {
    close.current();
    setState({ isOpen: false, failure: "" });
  };
  const choose = (chosen: string) => {
    stop();
    setParams({ container: chosen });
  };
  return (
    <div class="card fill">
      <div class="toolbar">
        <button
          type="button"
          class={state.isOpen ? "" : "primary"}
          {...permitted("create/exec")}
          onClick={state.isOpen ? stop : start}
        >
          {state.isOpen ? t("Close the shell", "シェルを閉じる") : t("Open a shell", "シェルを開く")}
        </button>
        <Select
          label={t("Container", "コンテナ")}
          value={container}
          options={containers.map((each) => [each.name, each.name])}
          onChange={choose}
        />
        <span class="muted">{t("Shift+Tab leaves the terminal.", "Shift+Tabでターミナルから抜けられます。")}</span>
      </div>
      {state.failure && <ProblemNote problem={{ code: 500, reason: "", message: state.failure }} />}
      {state.hasEnded && (
        <p class="muted" role="status">
          {t("The shell has exited.", "シェルが終了しました。")}
        </p>
      )}
      <div class="console shell" ref={parent} />
      <CommandLine
        words={["kubectl", "exec", "-it", name, `--namespace=${namespace}`, `--container=${container}`, "--", "sh"]}
      />
    </div>
  );
}
