"""Validates, relativizes and orders znode paths."""

import re

# From org.apache.zookeeper.common.PathUtils. Java sees characters above U+FFFF as surrogates, and rejects them too.
_INVALID_CHAR_PATTERN = re.compile("[\0-\x1f\x7f-\x9f\ud800-\uf8ff\ufff0-\uffff\U00010000-\U0010ffff]")


def join_path(parent: str, name: str) -> str:
    return f"/{name}" if parent == "/" else f"{parent}/{name}"


def get_parent_path(path: str) -> str:
    return path.rpartition("/")[0] or "/"


def get_basename(path: str) -> str:
    return path.rpartition("/")[2] or "/"


def find_path_error(path: str, *, sequential: bool = False) -> str:
    """Return why ZooKeeper would reject the path, or "". A `sequential` one is a prefix, and may end with a slash."""
    if sequential:
        path += "0"
    if not path.startswith("/"):
        return "the path must start with /"
    if path == "/":
        return ""
    if path.endswith("/"):
        return "the path must not end with /"
    if (match := _INVALID_CHAR_PATTERN.search(path)) is not None:
        return f"a name must not contain U+{ord(match[0]):04X}"
    if any(name in ("", ".", "..") for name in path[1:].split("/")):
        return "a name must not be empty, . or .."
    return ""


def split_path(path: str) -> list[str]:
    """Return the path's components. As a sort key, they give the order of `walk`, with parents first."""
    return path[1:].split("/") if path != "/" else []


def is_within(path: str, root: str) -> bool:
    """Return whether the path is `root` or one of its descendants."""
    return root in ("/", path) or path.startswith(f"{root}/")


def to_relative(path: str, root: str) -> str:
    """Return the path relative to `root`, where `root` itself is "/"."""
    if root == "/":
        return path
    return path[len(root) :] or "/"


def to_absolute(path: str, root: str) -> str:
    """Return a path from `to_relative`, placed below `root`."""
    if root == "/":
        return path
    return root if path == "/" else root + path


def normalize_path(text: str) -> str:
    """Normalize a path that the user typed: absolute, and without empty components or a trailing slash."""
    return "/" + "/".join(part for part in text.strip().split("/") if part)
