"""The journal of writes: who changed which object, when, and what it was before (decision 23).

`recorder` takes the store's events, `drafts` packs them into `blocks`, and `file` stores and evicts those. `handlers`
serves queries: `access` decides what the user may see, `lookup` finds the entries, and `reader` restores the states.
`erasures` shares requests to erase history between servers, and `erasing` applies them to the file.

| queue | bound | when full |
|---|---|---|
| entries that are not written yet | `recorder.PENDING_BYTES_MAX` | further ones are dropped, and reported as a gap |
| the file | `JournalConfig` | the largest consumer's oldest entries are evicted, and reported as a gap |
| queries | `handlers.QUERIES_MAX` | 429 |
"""
