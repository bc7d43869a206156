/** Stands for the modules that just-bash imports for programs that are not offered: gzip and html-to-markdown. */
export default function absent(): never {
  throw new Error("not available here");
}

export const constants = {};
export const gunzipSync = absent;
export const gzipSync = absent;
