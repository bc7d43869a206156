/** Both ends of a link that shares a manifest. Opening one changes neither the cluster nor any file. */
import { useEffect, useState } from "preact/hooks";
import { param, setParams } from "../lib/router";
import { count, t } from "../lib/text";
import { Code } from "../ui/code";
import { copyText, Dialog, IconButton } from "../ui/controls";
import { openFile } from "../workbench";
import { isFileName, unusedName } from "../workbench/files";
import { LINK_MAX, linkTo, MANIFEST_BYTES_MAX, textOf } from "./links";

const bounds = () =>
  t(
    `A link holds a manifest of up to ${count(MANIFEST_BYTES_MAX)} bytes, in up to ${count(LINK_MAX)} characters.`,
    `リンクにできるマニフェストは${count(MANIFEST_BYTES_MAX)}バイトまで、リンクの長さは${count(LINK_MAX)}文字までです。`,
  );

export function ShareButton({ name, text }: { name: string; text: string }) {
  const [link, setLink] = useState<string | null>(null);
  const [copied, setCopied] = useState("");
  const label = t("Share as a link", "リンクで共有");
  return (
    <>
      <IconButton icon="link" label={label} onClick={() => linkTo(name, text).then(setLink)} />
      {link !== null && (
        <Dialog title={label} onClose={() => setLink(null)}>
          {link ? (
            <>
              <p>
                {t(
                  `The link contains ${name}, so anyone who has it can read the file, including its Secrets.`,
                  `リンクには ${name} の内容が含まれます。リンクを知っている人は、Secretを含むすべての内容を読めます。`,
                )}
              </p>
              <div class="toolbar">
                <label class="field grow">
                  {t("Link", "リンク")}
                  <input readOnly value={link} onFocus={(event) => event.currentTarget.select()} />
                </label>
                <button type="button" class="primary" onClick={() => copyText(link).then(() => setCopied(link))}>
                  {copied === link ? t("Copied", "コピーしました") : t("Copy", "コピー")}
                </button>
              </div>
            </>
          ) : (
            <p class="problem" role="alert">
              <strong>{t(`${name} is too long. Split it.`, `${name} は長すぎます。分割してください。`)}</strong>
              {bounds()}
            </p>
          )}
        </Dialog>
      )}
    </>
  );
}

export function SharedManifest() {
  const manifest = param("manifest");
  const [shared, setShared] = useState<{ manifest: string; text: string | null }>();
  useEffect(() => {
    const show = (text: string | null) => setShared({ manifest, text });
    if (manifest) textOf(manifest).then(show, () => show(null));
  }, [manifest]);
  if (!manifest || shared?.manifest !== manifest) return null;
  const { text } = shared;
  const name = unusedName(isFileName(param("file")) ? param("file") : "shared.yaml");
  const close = () => setParams({ manifest: "", file: "" });
  const open = () => {
    openFile(name, text ?? "");
    close();
  };
  return (
    <Dialog title={t("A shared manifest", "共有されたマニフェスト")} onClose={close}>
      {text === null ? (
        <p class="problem" role="alert">
          <strong>
            {t(
              "The link is incomplete or too long. Ask for a new one.",
              "リンクが不完全か、長すぎます。新しいリンクを送ってもらってください。",
            )}
          </strong>
          {bounds()}
        </p>
      ) : (
        <>
          <p>
            {t(
              "Nothing has been applied. Read it, open it in the editor, and apply it there.",
              "まだ何も適用されていません。内容を確認してからエディターで開き、適用してください。",
            )}
          </p>
          <div class="shared">
            <Code label={name} text={text} />
          </div>
          <div class="buttons">
            <button type="button" class="primary" onClick={open}>
              {t(`Open as ${name}`, `${name} として開く`)}
            </button>
          </div>
        </>
      )}
    </Dialog>
  );
}
