/** Stands for the modules that just-bash imports for programs that are not offered: gzip and html-to-markdown. */
import { t } from "./language";
export default function absent(): never {
  throw new Error(t("not available here", "ここでは使えません"));
}

export const constants = {};
export const gunzipSync = absent;
export const gzipSync = absent;
