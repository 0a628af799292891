"""The demo cluster's kubeconfig file. It is private, is removed with the cluster, and never replaces a real one."""

import contextlib
from pathlib import Path
from typing import Any, cast

import yaml

from zktui.demo.name_schemes import CONTEXT_NAMES
from zktui.demo.state_dir import NotWritableError
from zktui.demo.storage.unstructured import JsonObject
from zktui.util.atomic_file import write_atomically
from zktui.util.bounded_read import read_regular_file

MAX_DEMO_KUBECONFIG_BYTES = 1 << 20
"""The demo's own kubeconfig has a few KiB. Its YAML parser is too slow for zktui's limit on kubeconfigs."""
PATH_HINT = "Choose another file with --write-kubeconfig"


def write(path: Path, kubeconfig: JsonObject) -> str:
    """Write the kubeconfig atomically, so that a reader never sees a partial file, and return its text.

    Raise `NotWritableError` on failure, or if the file exists and points to another cluster.
    """
    text = yaml.safe_dump(kubeconfig, sort_keys=False)
    try:
        if path.exists() and not _can_overwrite(_read(path)):
            raise NotWritableError(
                f"{path} exists and is not a demo kubeconfig, so it was not overwritten. {PATH_HINT}"
            )
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, text.encode(), sync=False)
    except (OSError, UnicodeDecodeError) as exc:
        reason = exc.strerror if isinstance(exc, OSError) else "the file exists and is not text"
        raise NotWritableError(f"cannot write the kubeconfig to {path}: {reason}. {PATH_HINT}") from exc
    return text


def remove(path: Path, text: str) -> None:
    """Remove the kubeconfig if it still holds `text`, because it points to a cluster that has stopped."""
    with contextlib.suppress(OSError, UnicodeDecodeError):
        if _read(path) == text:
            path.unlink()


def _read(path: Path) -> str:
    return read_regular_file(path, MAX_DEMO_KUBECONFIG_BYTES).decode()


def _can_overwrite(text: str) -> bool:
    """Return whether the text is empty or is a demo cluster's kubeconfig."""
    try:
        config: Any = yaml.safe_load(text)
    except yaml.YAMLError, ValueError, RecursionError:
        return False
    if not isinstance(config, dict):
        return config is None

    # A user who has merged the demo into their own kubeconfig has other contexts beside it.
    fields = cast("JsonObject", config)
    contexts = fields.get("contexts")
    has_other_contexts = isinstance(contexts, list) and len(cast("list[object]", contexts)) > 1
    return str(fields.get("current-context")) in CONTEXT_NAMES and not has_other_contexts
