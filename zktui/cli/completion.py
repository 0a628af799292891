"""Shell completion with argcomplete, plus completers for contexts, namespaces and chapters."""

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

from zktui.cli.arguments import get_actions, get_subcommands
from zktui.cli.parser import build_parser
lazy from zktui.clients.kube.kubeconfig.schema import read_kubeconfig
lazy from zktui.operations.checks.model import Chapter
lazy from zktui.util.errors import ZktuiError

NO_FILES_DIRECTIVE = ":4"
FILES_DIRECTIVE = ":0"
"""Directives of Cobra's completion protocol, which kubectl uses with `kubectl_complete-zktui`."""


def build_script(shell: str) -> str:
    """Return the completion script, which a shell must source once in each session."""
    return shellcode(["zktui"], shell=shell) + "\n"


def complete(output: io.StringIO | None = None) -> None:
    """Answer the completion request in the environment, then exit the process unless `output` is given."""
    parser = build_parser()
    _attach_completers(parser)
    argcomplete.autocomplete(
        parser, always_complete_options="long", output_stream=output, exit_method=_skip_exit if output else os._exit
    )


def for_kubectl() -> int:
    """Print the completions of the last argument for kubectl. This is the `kubectl_complete-zktui` entry point."""
    *finished, current = sys.argv[1:] or [""]
    line = shlex.join(["zktui", *finished]) + " " + current
    os.environ.update(
        _ARGCOMPLETE="1",
        _ARGCOMPLETE_IFS="\n",
        _ARGCOMPLETE_DFS="\t",
        _ARGCOMPLETE_SHELL="fish",  # like kubectl, fish needs no quoting
        _ARGCOMPLETE_SUPPRESS_SPACE="1",
        COMP_LINE=line,
        COMP_POINT=str(len(line)),
    )
    output = io.StringIO()
    complete(output)
    completions = output.getvalue()
    directive = NO_FILES_DIRECTIVE if completions else FILES_DIRECTIVE
    sys.stdout.write(f"{completions}\n{directive}\n")
    return 0


def _skip_exit(_: int) -> None:
    pass


def _attach_completers(parser: argparse.ArgumentParser) -> None:
    completers = {"context": _complete_contexts, "namespace": _complete_namespaces, "chapters": _complete_chapters}
    for action in get_actions(parser):
        if action.dest in completers:
            cast("Any", action).completer = completers[action.dest]
    for subparser in get_subcommands(parser).values():
        _attach_completers(subparser)


def _complete_contexts(parsed_args: argparse.Namespace, **_: object) -> Sequence[str]:
    return [name for name, _ in _read_contexts(parsed_args)]


def _complete_namespaces(parsed_args: argparse.Namespace, **_: object) -> Sequence[str]:
    """Return the namespaces named in the kubeconfig. Querying the cluster could be too slow for tab completion."""
    return [namespace for _, namespace in _read_contexts(parsed_args) if namespace]


def _complete_chapters(**_: object) -> Sequence[str]:
    return [chapter.name.lower().replace("_", "-") for chapter in Chapter]


def _read_contexts(args: argparse.Namespace) -> Sequence[tuple[str, str]]:
    """Return the kubeconfig's (context, namespace) pairs. Unreadable files are skipped."""
    paths = getattr(args, "kubeconfig", None) or os.environ.get("KUBECONFIG") or "~/.kube/config"
    pairs: list[tuple[str, str]] = []
    for path in filter(None, paths.split(os.pathsep)):
        try:
            contexts = read_kubeconfig(Path(path).expanduser()).contexts
        except OSError, RuntimeError, ZktuiError:
            continue
        pairs += [(name, context.namespace or "") for name, context in contexts.items()]
    return pairs
