"""Reads, searches, compares and changes znodes for both front ends.

- `reader`, `routing`, `browser_session`: the browser's reads of single znodes, through any serving member
- `tree_model`, `formats`: the rows of the tree and of a value
- `paths`, `acl`, `stat`, `owners`, `protected`: path rules, ACLs, stat fields, ephemeral owners, protected znodes
- `sequence`: which names come from a sequence counter
- `fetch`, `walk`, `search`: reads of many znodes, with a limit on each reply
- `transfer`, `path_store`: the export format, export files, differences and temporary storage
- `progress`: rate limiting, progress and cancellation
- `edit`: every change

Functions that take a `ZnodeClient` block, and run in a worker thread. They return iterators, so that the first result
comes at once and memory stays flat. Setting `Progress.stop` from any thread makes them raise `StoppedError` after the
current request.
"""
