/** The strip below every page that opens the terminal and the editor. Their code is loaded when they are shown. */
import type { Signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { stored } from "../lib/storage";
import { t } from "../lib/text";
import { Icon, type IconName } from "../ui/icon";
import { lazy } from "../ui/status";
import { promptRequest, showsEditor, showsTerminal } from ".";
import { Questions } from "./questions";
import { acceptDrops } from "./uploads";

const TerminalPane = lazy(() => import("./terminal"));
const EditorPane = lazy(() => import("./editor"));

/** In percent of the window's height. */
const [HEIGHT_MIN, HEIGHT_MAX] = [15, 80];
const height = stored("height", 36, (value) => typeof value === "number");

function resize(percent: number): void {
  height.value = Math.round(Math.min(HEIGHT_MAX, Math.max(HEIGHT_MIN, percent)));
}

export function Dock() {
  useEffect(acceptDrops, []);
  const isOpen = showsTerminal.value || showsEditor.value;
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
        </div>
      )}
      <div class="dock-bar">
        <Toggle icon="terminal" label={t("Terminal", "ターミナル")} shown={showsTerminal} />
        <Toggle icon="file" label={t("Editor", "エディター")} shown={showsEditor} />
      </div>
      <Questions />
    </aside>
  );
}

function Toggle({ icon, label, shown }: { icon: IconName; label: string; shown: Signal<boolean> }) {
  const toggle = () => {
    shown.value = !shown.value;
    if (shown === showsTerminal && shown.value) promptRequest.value = {};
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
