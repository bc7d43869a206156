"""The server behind `kajitori dashboard`. The page's sources are in `web/`, and their build is in `static/`.

`backend` responds to single queries (`calls`), `session` sends the live feeds (`row_feed`, `log_feed`), and `commands`
runs what is entered in the page's terminal. They reach the cluster through `cluster`, and also run in the playground.
The terminals and the editor share the files of `home`, which `saved_work` keeps on disk.

`server` routes the requests that `guard` admits to them, and to `kubectl`, which runs actions, and `terminal`, which
relays a shell. Each of the `contexts` is a `remote` cluster, with the user of the kubeconfig.
"""
