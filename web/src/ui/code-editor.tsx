/** A YAML viewer and editor. It is large, so `code.tsx` loads it on demand. */
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorState } from "@codemirror/state";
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
import { t } from "../lib/text";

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
  useLayoutEffect(() => {
    const extensions = [
      EditorView.cspNonce.of(styleNonce),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.lineWrapping,
      EditorView.updateListener.of((update) => update.docChanged && onChange?.(update.state.doc.toString())),
      EditorState.readOnly.of(!onChange),
      keymap.of([...defaultKeymap, ...historyKeymap]),
      onChange ? [history(), markLookalikes] : [],
      lineNumbers(),
      highlightSpecialChars(),
      plain ? [] : yaml(),
      syntaxHighlighting(COLOURS),
    ];
    const created = new EditorView({ parent: parent.current ?? undefined, doc: view.current?.state.doc, extensions });
    view.current = created;
    if (focused) queueMicrotask(() => created.focus());
    return () => created.destroy();
  }, [label, onChange, plain, focused]);
  useLayoutEffect(() => {
    const shown = view.current?.state.doc.toString() ?? "";
    if (shown !== text) view.current?.dispatch({ changes: { from: 0, to: shown.length, insert: text } });
  }, [text]);
  return <div class="code" ref={parent} />;
}
