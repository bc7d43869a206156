"""Utilities that every component uses, without knowledge of the Kubernetes API.

- Time and retries: `clock`, `deadlines`, `backoff`, `token_bucket`.
- Concurrency: `workqueue`, `keyed_tasks`, `latest`, `threads`; between processes, `link` and `shared_numbers`.
- Values: `cache` (a bounded dictionary), `tables` (aligned text), `translations` (texts in Japanese).
- Observability: `log`, `health`, `activity`, and for metrics `series` and `exposition`.
- Protocols: `http_parser`, `http_messages`, `websocket`, `streams`, `rpc`.
- Files and the host: `files`, `durability`, `disk_reserve`, `inotify`, `mounts`, `linux`.
- Users' files: `archives` (tar and compression), `packed_files`, `encodings`.
- Differences between operating systems: `system`.
"""
