import { keepResults } from "./course/saved-results";
import { followFiles } from "./workbench/sync";
import "./styles/index.css";
import { render } from "preact";
import { followCluster } from "./api/cluster";
import { signIn } from "./api/http";
import { App } from "./app";
import { IS_PLAYGROUND } from "./lib/site";

if (IS_PLAYGROUND) {
  import("./playground/start").then(({ start }) => start());
} else {
  // A new sign-in URL for an open tab differs only in its fragment, which loads nothing by itself.
  addEventListener("hashchange", () => location.hash.startsWith("#code=") && location.reload());
  await signIn();
  render(<App />, document.body);
  followFiles();
  keepResults();
  await followCluster();
}
