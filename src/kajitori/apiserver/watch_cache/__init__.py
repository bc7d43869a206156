"""Keeps every object in memory, updated by one watch of the store, and serves all watchers from there.

`cache` follows the store, `kind_cache` has one kind's objects and history, `stream` is one watch, `broadcast` shares
encoded events among watches, and `dispatch` paces their delivery.

| queue | bound | when full |
|---|---|---|
| the store's watch | the store's own | the cache reads everything again; watchers get 410 and list again |
| history of a kind | `HISTORY_EVENTS`, `HISTORY_S`, the budget | the oldest are dropped; older watches get 410 |
| history from before the start | `HISTORY_EVENTS`, `TIMEOUT_S` | a watch from before it gets 410 |
| lines of a group | `LINES_MAX`, `LINES_BYTES` | a watcher that has not read the oldest gets 410 |
"""
