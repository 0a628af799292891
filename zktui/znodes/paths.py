"""Names and paths that ZooKeeper takes, and the order in which subtrees are told."""

from __future__ import annotations

import re

from zktui.znodes.tree_model import join, name_of, parent_of

__all__ = ["inside", "join", "moved", "name_of", "parent_of", "problem", "steps", "typed_path", "under"]

# org.apache.zookeeper.common.PathUtils. What lies beyond U+FFFF comes to it as surrogates, which it refuses too.
_REFUSED = re.compile("[\0-\x1f\x7f-\x9f\ud800-\uf8ff\ufff0-\uffff\U00010000-\U0010ffff]")


def problem(path: str, *, sequential: bool = False) -> str:
    """Return why ZooKeeper would reject the path, or "". A `sequential` one is a prefix, and may end with a slash."""
    if sequential:
        path += "0"
    if not path.startswith("/"):
        return "a path begins with /"
    if path == "/":
        return ""
    if path.endswith("/"):
        return "a path does not end with /"
    if (found := _REFUSED.search(path)) is not None:
        return f"ZooKeeper takes no U+{ord(found[0]):04X} in a name"
    if any(name in ("", ".", "..") for name in path[1:].split("/")):
        return "a name can't be empty, . or .."
    return ""


def steps(path: str) -> list[str]:
    """To compare by: the order in which `walk` tells znodes, parents first."""
    return path[1:].split("/") if path != "/" else []


def inside(path: str, top: str) -> bool:
    """It is `top` or below it."""
    return top in ("/", path) or path.startswith(f"{top}/")


def under(path: str, top: str) -> str:
    """The path as it is seen from `top`: / for that itself."""
    return path if top == "/" else path[len(top) :] or "/"


def moved(path: str, top: str) -> str:
    """What `under` gave, below another top."""
    return path if top == "/" else top if path == "/" else top + path


def typed_path(text: str) -> str:
    """What was typed as a path: from the root, without a slash at its end."""
    return "/" + "/".join(part for part in text.strip().split("/") if part)
