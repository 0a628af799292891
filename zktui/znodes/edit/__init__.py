"""Changes znodes. Every change goes through `execute.execute`.

A command builds an `Edit`, which only computes operations from a read-only link:

| module | edits |
|---|---|
| `basic` | set, create, acl |
| `delete` | rm |
| `copy_move`, `import_tree` | cp, mv and import, which share `merge` |
| `apply_diff` | differences chosen in the browser |
| `undo` | the reverse of a backup |

`execute` collects the operations in a `Plan`. `schedule` orders them into requests, and predicts with `permissions`
what the server will refuse and what undo cannot restore. `describe` puts the plan into words. After the guards and the
user agree, `writer` saves a `backup` of each batch and sends it.
"""
