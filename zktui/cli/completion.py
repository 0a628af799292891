"""Shell completion by argcomplete, and what it can't know by itself: names of the kubeconfig and of chapters."""

from __future__ import annotations

import argparse
import io
import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, cast

import argcomplete
from argcomplete.shell_integration import shellcode

from zktui.cli.arguments import subcommands
from zktui.cli.parser import parser

NO_FILES, FILES = ":4", ":0"
"""Directives of Cobra, whose protocol kubectl speaks with `kubectl_complete-zktui`."""


def script(shell: str) -> str:
    """What the shell has to read, once for each session."""
    return shellcode(["zktui"], shell=shell) + "\n"


def complete(output: io.StringIO | None = None) -> None:
    """Answer the shell that asks through the environment, and end the process unless there is an `output`."""
    whole = parser()
    _tell_names(whole)
    argcomplete.autocomplete(
        whole, always_complete_options="long", output_stream=output, exit_method=_stay if output else os._exit
    )


def for_kubectl() -> int:
    """`kubectl_complete-zktui WORDS…`: kubectl asks it what may stand for the last word."""
    line = shlex.join(["zktui", *sys.argv[1:-1]]) + " " + "".join(sys.argv[1:][-1:])
    os.environ.update(
        _ARGCOMPLETE="1",
        _ARGCOMPLETE_IFS="\n",
        _ARGCOMPLETE_DFS="\t",
        _ARGCOMPLETE_SHELL="fish",  # which needs no quotes either
        _ARGCOMPLETE_SUPPRESS_SPACE="1",
        COMP_LINE=line,
        COMP_POINT=str(len(line)),
    )
    found = io.StringIO()
    complete(found)
    sys.stdout.write(f"{found.getvalue()}\n{NO_FILES if found.getvalue() else FILES}\n")
    return 0


def _stay(_: int) -> None:
    pass


def _tell_names(whole: argparse.ArgumentParser) -> None:
    completers = {"context": _contexts, "namespace": _namespaces, "chapters": _chapters}
    for action in whole._actions:  # pyright: ignore[reportPrivateUsage]  # argparse tells of them in no other way
        if action.dest in completers:
            cast("Any", action).completer = completers[action.dest]
    for each in subcommands(whole).values():
        _tell_names(each)


def _contexts(parsed_args: argparse.Namespace, **_: object) -> Sequence[str]:
    return [name for name, _ in _kubeconfig(parsed_args)]


def _namespaces(parsed_args: argparse.Namespace, **_: object) -> Sequence[str]:
    """Those that the kubeconfig names: asking the cluster may take longer than anybody waits for a Tab."""
    return [namespace for _, namespace in _kubeconfig(parsed_args) if namespace]


def _chapters(**_: object) -> Sequence[str]:
    from zktui.operations.checks.model import Chapter  # noqa: PLC0415  # few complete it

    return [chapter.name.lower().replace("_", "-") for chapter in Chapter]


def _kubeconfig(given: argparse.Namespace) -> Sequence[tuple[str, str]]:
    """Contexts with their namespaces; a file that can't be read has none."""
    from zktui.clients.kube.kubeconfig.schema import read_kubeconfig  # noqa: PLC0415  # few complete it
    from zktui.util.errors import ZktuiError  # noqa: PLC0415

    paths = getattr(given, "kubeconfig", None) or os.environ.get("KUBECONFIG") or "~/.kube/config"
    found: list[tuple[str, str]] = []
    for path in filter(None, paths.split(os.pathsep)):
        try:
            contexts = read_kubeconfig(Path(path).expanduser()).contexts
        except (OSError, RuntimeError, ZktuiError):
            continue
        found += [(name, context.namespace or "") for name, context in contexts.items()]
    return found
