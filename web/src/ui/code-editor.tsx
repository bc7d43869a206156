/** A YAML viewer and editor. It is large, so `code.tsx` loads it on demand. */
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { EditorState } from "@codemirror/state";
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { styleNonce } from "../lib/preferences";

const COLOURS = HighlightStyle.define([
  { tag: tags.propertyName, class: "yaml-key" },
  { tag: tags.string, class: "yaml-string" },
  { tag: [tags.comment, tags.punctuation, tags.separator], class: "muted" },
]);

interface Props {
  label: string;
  text: string;
  /** Without it, the text cannot be edited. */
  onChange?: (text: string) => void;
  /** For a text that is not YAML. */
  plain?: boolean;
}

export default function CodeEditor({ label, text, onChange, plain }: Props) {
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
      onChange ? history() : [],
      lineNumbers(),
      highlightSpecialChars(),
      plain ? [] : yaml(),
      syntaxHighlighting(COLOURS),
    ];
    const created = new EditorView({ parent: parent.current ?? undefined, doc: view.current?.state.doc, extensions });
    view.current = created;
    return () => created.destroy();
  }, [label, onChange, plain]);
  useLayoutEffect(() => {
    const shown = view.current?.state.doc.toString() ?? "";
    if (shown !== text) view.current?.dispatch({ changes: { from: 0, to: shown.length, insert: text } });
  }, [text]);
  return <div class="code" ref={parent} />;
}
