/** Where the page runs: served by `kajitori dashboard`, or as the static site of the playground. */

export const IS_PLAYGROUND = "playground" in document.documentElement.dataset;

/** The directory of the page. The playground works below any path. */
export const BASE = IS_PLAYGROUND ? new URL(".", location.href).pathname : "/";

export const ICON = new URL("icon.svg", import.meta.url).href;
