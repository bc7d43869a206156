/** A YAML viewer and editor. It is large, so `code.tsx` loads it on demand. */

import { defaultKeymap, history, historyKeymap, indentWithTab } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, indentService, syntaxHighlighting } from "@codemirror/language";
import { EditorState, Prec, Transaction } from "@codemirror/state";
import {
  Decoration,
  EditorView,
  highlightSpecialChars,
  keymap,
  lineNumbers,
  MatchDecorator,
  ViewPlugin,
  type ViewUpdate,
} from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { styleNonce } from "../lib/preferences";
import { spliceBetween } from "../lib/splices";
import { t } from "../lib/text";

const TAB_LEAVES_MS = 5000;

const COLOURS = HighlightStyle.define([
  { tag: tags.propertyName, class: "yaml-key" },
  { tag: tags.string, class: "yaml-string" },
  { tag: [tags.comment, tags.punctuation, tags.separator], class: "muted" },
]);

/** Spaces that are not ASCII, and full-width characters in a key or at the start of a value. */
const LOOKALIKES = new MatchDecorator({
  regexp: /[\u00a0\u3000]|(?<=^[\s-]{0,80}[\w./-]{0,80}(?:: )?)[\u2018\u2019\u201c\u201d\u2212\uff01-\uff5e]+/g,
  decoration: () =>
    Decoration.mark({ class: "lookalike", attributes: { title: t("This is not ASCII", "全角などの文字です") } }),
});
const markLookalikes = ViewPlugin.define(
  (view) => ({
    marks: LOOKALIKES.createDeco(view),
    update(update: ViewUpdate) {
      if (update.docChanged || update.viewportChanged) this.marks = LOOKALIKES.createDeco(update.view);
    },
  }),
  { decorations: (plugin) => plugin.marks },
);

/** A new line begins below the previous one's text, or its key in a list, and one level deeper within a new block. */
const indentation = indentService.of((context, position) => {
  const previous = context.lineAt(position, -1).text;
  const opensBlock = /([:{[(]|: [|>][+-]?)\s*$/.test(previous);
  const margin = /^\s*(- (?=[^\s:]+:(\s|$)))?/.exec(previous)?.[0] ?? "";
  return context.countColumn(margin) + (opensBlock ? context.unit : 0);
});

/** Escape lets the next Tab leave the editor, so only a second one in a row reaches a dialog and closes it. */
function keepFirstEscape() {
  let previous = "";
  return Prec.highest(
    EditorView.domEventHandlers({
      keydown({ key }, view) {
        const isFirst = key === "Escape" && previous !== key;
        previous = isFirst ? key : "";
        if (isFirst) view.setTabFocusMode(TAB_LEAVES_MS);
        return isFirst;
      },
    }),
  );
}

/** Marks a change of the `text` property, which the user has not typed, and so cannot undo. */
const FROM_OUTSIDE = [Transaction.remote.of(true), Transaction.addToHistory.of(false)];
const isTyped = (update: ViewUpdate) =>
  update.transactions.some((each) => each.docChanged && !each.annotation(Transaction.remote));

interface Props {
  label: string;
  text: string;
  /** Without it, the text cannot be edited. */
  onChange?: (text: string) => void;
  /** For a text that is not YAML. */
  plain?: boolean;
  focused?: boolean;
}

export default function CodeEditor({ label, text, onChange, plain, focused }: Props) {
  const parent = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | null>(null);
  const latest = useRef({ text, onChange });
  latest.current = { text, onChange };
  const isEditable = onChange !== undefined;
  useLayoutEffect(() => {
    const hint = t(
      "Tab indents. Escape and then Tab leaves the editor.",
      "Tabで字下げします。Escapeの後にTabを押すと、エディターから抜けられます。",
    );
    const extensions = [
      EditorView.cspNonce.of(styleNonce),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.lineWrapping,
      EditorView.updateListener.of(
        (update) => isTyped(update) && latest.current.onChange?.(update.state.doc.toString()),
      ),
      EditorState.readOnly.of(!isEditable),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      isEditable
        ? [
            history(),
            markLookalikes,
            indentation,
            keymap.of([indentWithTab]),
            keepFirstEscape(),
            EditorView.contentAttributes.of({ "aria-description": hint }),
          ]
        : [],
      lineNumbers(),
      highlightSpecialChars(),
      plain ? [] : yaml(),
      syntaxHighlighting(COLOURS),
    ];
    const created = new EditorView({ parent: parent.current ?? undefined, doc: latest.current.text, extensions });
    view.current = created;
    if (focused) queueMicrotask(() => created.focus());
    return () => created.destroy();
  }, [label, isEditable, plain, focused]);
  useLayoutEffect(() => {
    if (!view.current) return;
    const { state } = view.current;
    const [shown, wanted] = [state.doc.toString(), state.toText(text).toString()];
    if (shown !== wanted) view.current.dispatch({ changes: spliceBetween(shown, wanted), annotations: FROM_OUTSIDE });
  }, [text]);
  return <div class="code" ref={parent} />;
}
