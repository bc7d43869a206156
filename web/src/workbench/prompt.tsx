/** The command line. It is a plain text area, so input methods, pasting and screen readers work as everywhere. */
import type { RefObject } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { t } from "../lib/text";
import { isComplete } from "./input";
import { history, type Session } from "./session";

const INPUT_MAX = 200_000;
/** Safari reports the Enter that ends a composition after its end, but with this key code. */
const COMPOSING = 229;

/** The keys of readline that browsers leave to the page. */
function editLine(box: HTMLTextAreaElement, key: string): boolean {
  const { value, selectionStart: caret } = box;
  const start = value.slice(0, caret).lastIndexOf("\n") + 1;
  const end = `${value}\n`.indexOf("\n", caret);
  if (key === "a") box.setSelectionRange(start, start);
  else if (key === "e") box.setSelectionRange(end, end);
  else if (key === "u") box.setRangeText("", start, caret, "start");
  else if (key === "k") box.setRangeText("", caret, end, "start");
  else return false;
  return true;
}

export function Prompt({ session, input }: { session: Session; input: RefObject<HTMLTextAreaElement | null> }) {
  /** How far back the history is shown, and the text that was typed before. */
  const browsing = useRef({ steps: 0, typed: "" }).current;
  const draft = session.draft.value;
  const isReading = session.reading.value !== null;
  const isBusy = session.running.value && !isReading;
  useLayoutEffect(() => {
    if (!input.current) return;
    input.current.style.height = "0";
    input.current.style.height = `${input.current.scrollHeight}px`;
  });

  function browse(box: HTMLTextAreaElement, step: number): boolean {
    const passed = step > 0 ? box.value.slice(0, box.selectionStart) : box.value.slice(box.selectionEnd);
    const isUnedited = browsing.steps > 0 && box.value === history.value.at(-browsing.steps);
    const steps = browsing.steps + step;
    const isAtEnd = box.selectionStart === box.value.length;
    if ((passed.includes("\n") && !(isUnedited && isAtEnd)) || steps < 0 || steps > history.value.length) return false;
    if (browsing.steps === 0) browsing.typed = box.value;
    browsing.steps = steps;
    box.value = steps ? (history.value.at(-steps) ?? "") : browsing.typed;
    return true;
  }

  function enter(box: HTMLTextAreaElement): boolean {
    const text = box.value;
    if (session.reading.value !== "" && !isComplete(text)) return false;
    if (session.running.value && session.reading.value === null) {
      if (text.trim()) session.noteBusy();
      return true;
    }
    browsing.steps = 0;
    box.value = "";
    session.run(text.replace(/\n+$/, ""));
    return true;
  }

  /** On an empty line, Tab moves the focus as usual. */
  function complete(box: HTMLTextAreaElement): boolean {
    if (box.value) session.complete(box);
    return box.value !== "";
  }

  /** Returns whether the key was used. */
  function press(event: KeyboardEvent, box: HTMLTextAreaElement): boolean {
    if (event.isComposing || event.keyCode === COMPOSING || event.shiftKey || event.altKey || event.metaKey) {
      return false;
    }
    if (event.key === "Enter") return enter(box);
    if (event.key === "Tab") return complete(box);
    if (event.key === "ArrowUp" || event.key === "ArrowDown") return browse(box, event.key === "ArrowUp" ? 1 : -1);
    return event.ctrlKey && pressWithControl(event, box);
  }

  function pressWithControl(event: KeyboardEvent, box: HTMLTextAreaElement): boolean {
    if (event.key === "l") session.clear();
    else if (event.key === "d" && isReading && !box.value) session.enter("");
    else if (event.key === "c" && box.selectionStart === box.selectionEnd) {
      browsing.steps = 0;
      session.interrupt();
      box.value = session.draft.value;
    } else return editLine(box, event.key);
    return true;
  }

  return (
    <div class={isBusy ? "prompt busy" : "prompt"} data-exit={session.exitCode}>
      <span class="sign" title={isReading ? undefined : "Namespace"}>
        {session.prompt}
      </span>
      <textarea
        ref={input}
        rows={1}
        value={draft}
        maxLength={INPUT_MAX}
        aria-label={t("Command", "コマンド")}
        placeholder={isBusy ? t("Running. Ctrl-C stops it.", "実行中です。Ctrl-Cで停止します。") : ""}
        autocapitalize="off"
        autocomplete="off"
        spellcheck={false}
        onInput={(event) => {
          session.draft.value = event.currentTarget.value;
        }}
        onKeyDown={(event) => {
          if (!press(event, event.currentTarget)) return;
          event.preventDefault();
          session.draft.value = event.currentTarget.value;
        }}
      />
    </div>
  );
}
