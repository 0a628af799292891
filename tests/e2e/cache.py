"""The build cache. It lives outside the checkout, and each entry is named by a hash of its inputs."""

import fcntl
import hashlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterable
from pathlib import Path

MAX_VERSIONS = 2
"""Versions retained per component: the current and the previous one, so switching between commits needs no rebuild."""


def get_root() -> Path:
    """Return ``$XDG_CACHE_HOME/zktui/e2e``, or the same path under ``~/.cache`` if the variable is not set."""
    base = os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache"
    return Path(base, "zktui", "e2e")


def compute_key(inputs: Iterable[bytes | str | Path]) -> str:
    """Return a short hash of a component's build inputs. A path is hashed by its file content."""
    digest = hashlib.sha256()
    for build_input in inputs:
        content = build_input.read_bytes() if isinstance(build_input, Path) else build_input
        data = content.encode() if isinstance(content, str) else content
        digest.update(len(data).to_bytes(8, "big") + data)
    return digest.hexdigest()[:16]


def get_entry_dir(name: str, inputs: Iterable[bytes | str | Path]) -> Path:
    """Return the cache directory for a component with these inputs. It may not exist yet."""
    return get_root() / f"{name}-{compute_key(inputs)}"


def ensure_built(target: Path, populate: Callable[[Path], None]) -> bool:
    """Create `target` by calling `populate` on a new directory, unless it exists. Return whether it was built.

    The directory appears through one atomic rename, so an interrupted build is never mistaken for a finished one. A
    concurrent caller waits for the first and reuses its result.
    """
    if target.is_dir():
        return False
    target.parent.mkdir(parents=True, exist_ok=True)
    name = target.name.rpartition("-")[0]
    with (target.parent / f".{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if target.is_dir():
            return False
        for leftover in target.parent.glob(f".{name}-*"):  # from a killed build
            shutil.rmtree(leftover, ignore_errors=True)
        work_dir = Path(tempfile.mkdtemp(prefix=f".{target.name}-", dir=target.parent))
        try:
            work_dir.chmod(0o755)
            populate(work_dir)
            work_dir.rename(target)
        finally:
            shutil.rmtree(work_dir, ignore_errors=True)
        _prune_old_versions(target, name)
    return True


def _prune_old_versions(newest: Path, name: str) -> None:
    versions = [p for p in newest.parent.glob(f"{name}-*") if p.name.rpartition("-")[0] == name]
    versions.sort(key=lambda p: p.stat().st_mtime, reverse=True)
    for old in versions[MAX_VERSIONS:]:
        shutil.rmtree(old, ignore_errors=True)
