/** The strip below every page that opens the terminal and the editor. Their code is loaded when they are shown. */
import { type Signal, useSignalEffect } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { IS_PLAYGROUND } from "../lib/site";
import { stored } from "../lib/storage";
import { t } from "../lib/text";
import { Icon, type IconName } from "../ui/icon";
import { lazy } from "../ui/status";
import { promptRequest, showPane, showsBrowser, showsEditor, showsTerminal } from ".";
import { Questions } from "./questions";
import { acceptDrops, upload } from "./uploads";

const TerminalPane = lazy(() => import("./terminal"));
const EditorPane = lazy(() => import("./editor"));
const BrowserPane = lazy(() => import("./browser"));

/** In percent of the window's height. */
const [HEIGHT_MIN, HEIGHT_FOR_PAGES, HEIGHT_MAX] = [15, 56, 80];
const height = stored("height", innerHeight < 800 ? 44 : 36, (value) => typeof value === "number");

function resize(percent: number): void {
  height.value = Math.round(Math.min(HEIGHT_MAX, Math.max(HEIGHT_MIN, percent)));
}

export function Dock() {
  useEffect(() => acceptDrops(upload), []);
  useSignalEffect(() => {
    if (showsBrowser.value) resize(Math.max(height.peek(), HEIGHT_FOR_PAGES));
  });
  const isOpen = showsTerminal.value || showsEditor.value || showsBrowser.value;
  return (
    <aside
      class="dock"
      aria-label={t("Terminal and editor", "ターミナルとエディター")}
      style={isOpen ? { height: `${height.value}dvh` } : undefined}
    >
      {isOpen && <Handle />}
      {isOpen && (
        <div class="panes">
          {showsTerminal.value && <TerminalPane />}
          {showsEditor.value && <EditorPane />}
          {showsBrowser.value && <BrowserPane />}
        </div>
      )}
      <div class="dock-bar">
        <Toggle icon="terminal" label={t("Terminal", "ターミナル")} shown={showsTerminal} />
        <Toggle icon="file" label={t("Editor", "エディター")} shown={showsEditor} />
        {IS_PLAYGROUND && <Toggle icon="endpoints" label={t("Browser", "ブラウザー")} shown={showsBrowser} />}
      </div>
      <Questions />
    </aside>
  );
}

function Toggle({ icon, label, shown }: { icon: IconName; label: string; shown: Signal<boolean> }) {
  const toggle = () => {
    shown.value = !shown.value;
    if (shown === showsTerminal && shown.value) promptRequest.value = {};
    else if (shown.value) showPane(shown === showsEditor ? "editor" : "browser");
  };
  return (
    <button type="button" class="tab" aria-pressed={shown.value} onClick={toggle}>
      <Icon name={icon} />
      {label}
    </button>
  );
}

function Handle() {
  return (
    // biome-ignore lint/a11y/useSemanticElements: a separator that moves is a control, which `hr` is not
    <div
      class="handle"
      role="separator"
      tabIndex={0}
      aria-label={t("Height of the terminal and the editor", "ターミナルとエディターの高さ")}
      aria-valuemin={HEIGHT_MIN}
      aria-valuemax={HEIGHT_MAX}
      aria-valuenow={height.value}
      onPointerDown={(event) => event.currentTarget.setPointerCapture(event.pointerId)}
      onPointerMove={({ currentTarget, pointerId, clientY }) =>
        currentTarget.hasPointerCapture(pointerId) && resize(100 - (100 * clientY) / innerHeight)
      }
      onKeyDown={({ key }) => key.match(/^Arrow(Up|Down)$/) && resize(height.value + (key === "ArrowUp" ? 5 : -5))}
    />
  );
}
