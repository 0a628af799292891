"""Reads, searches, compares and changes znodes for both front ends. It depends on `core` only.

| modules | purpose |
|---|---|
| `reader`, `route`, `tree_client` | the browser's reads of single znodes, through any serving member |
| `branches`, `text`, `layers`, `binary`, `known`, `owners` | the rows of the tree and of a value |
| `paths`, `acls`, `kinds`, `guard` | path rules, ACL entries, ephemeral owners, protected znodes |
| `fetch`, `walk`, `search` | reads of many znodes, with a bound on each reply |
| `records`, `files`, `compare`, `store` | the export format, export files, differences, temporary storage |
| `pace`, `aside` | rate limit, progress and cancellation; iterators for asyncio |
| `edit` | every change |

Functions that take a `Link` block, and run in a worker thread. They return iterators, so that the first result comes at
once and memory stays flat. Setting `Pace.stop` from any thread makes them raise `Stopped` after the current request.
"""
