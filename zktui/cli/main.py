"""The command line. Imports only what the chosen command needs."""

from __future__ import annotations

import argparse
import codecs
import os
import sys
from collections.abc import Sequence
from typing import cast

from zktui.cli import registry
from zktui.cli.parser import as_kubectl, meant, parser
from zktui.config.settings import (
    READ_ONLY_REASON_VARIABLE,
    Settings,
    get_config_path,
    get_state_dir,
    is_absent,
    is_served,
)
from zktui.util import terminal
from zktui.util.errors import EXIT_FAILED, EXIT_INTERRUPTED, EXIT_USAGE, UsageError, ZktuiError


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command; returns its exit code. Prints no traceback for what a user or a server did."""
    if "_ARGCOMPLETE" in os.environ:
        from zktui.cli.completion import complete

        complete()
    terminal.init_streams()
    try:
        code = _main(sys.argv[1:] if argv is None else argv)
    except SystemExit as ended:  # help, version and wrong flags
        terminal.write_stdout("")
        if ended.code or not terminal.is_stdout_lost():
            raise
        code = EXIT_FAILED
    return code or (EXIT_FAILED if terminal.is_stdout_lost() else code)


def _main(argv: Sequence[str]) -> int:
    try:
        words = as_kubectl(argv)
        bare = not {*words}.intersection(registry.names())  # for help, --version, and an unknown one
        return _run(_readable(parser(_called(), meant(words), bare=bare).parse_args(words)))
    except ZktuiError as error:
        terminal.write_stderr(f"zktui: {_harmless(str(error))}\n")
        return error.exit_code
    except KeyboardInterrupt:
        terminal.write_stderr("zktui: interrupted.\n")
        return EXIT_INTERRUPTED
    except Exception as error:  # noqa: BLE001  # whatever it is, it is told in one line
        if isinstance(error, UnicodeEncodeError) and codecs.lookup(error.encoding) == codecs.lookup(_FILE_NAMES):
            why = f"The locale's encoding, {_FILE_NAMES}, has no way to write {error.object!r}."
            terminal.write_stderr(f"zktui: {why} Set LC_ALL=C.UTF-8.\n")
            return EXIT_USAGE
        from zktui.util.crash_report import report_crash

        report_crash(error, get_state_dir())
        return EXIT_FAILED


def _called() -> str:
    """kubectl starts its plugins by the name of their file."""
    return "kubectl zktui" if os.path.basename(sys.argv[0]) == "kubectl-zktui" else "zktui"  # noqa: PTH119


_FILE_NAMES = sys.getfilesystemencoding()
PATHS = ("kubeconfig", "keep", "write_kubeconfig")


def _readable(arguments: argparse.Namespace) -> argparse.Namespace:
    """What was typed in another encoding than the locale's, as text. Names of files stay the bytes that they are."""
    for name, value in vars(arguments).items():
        if name in PATHS:
            continue
        if isinstance(value, str):
            setattr(arguments, name, _text(value))
        elif isinstance(value, list):
            setattr(arguments, name, [_text(each) for each in cast("list[str]", value)])
    return arguments


def _text(typed: str) -> str:
    try:
        typed.encode()
    except UnicodeEncodeError:
        try:
            return os.fsencode(typed).decode()
        except UnicodeError:
            why = f"An argument is no text in UTF-8: {os.fsencode(typed).decode(errors='backslashreplace')}."
            raise UsageError(why, "Check the encoding of your terminal.") from None
    return typed


def _harmless(text: str) -> str:
    """Servers, plugins and files have a say in it: nothing that a terminal obeys, and no secret."""
    from zktui.util.redact import redact_secrets
    from zktui.util.text import sanitize

    return "\n".join(map(sanitize, redact_secrets(text).split("\n")))


def _run(arguments: argparse.Namespace) -> int:
    settings = _apply_config_errors(_settings(arguments))
    if settings.plain:
        terminal.enable_plain_mode()
    if arguments.command is not None:
        return registry.load(arguments.command).run(arguments, settings)
    if not settings.served:
        terminal.require_terminal("For one look at every ensemble: zktui status")
    from zktui.cli import bootstrap

    return bootstrap.run_interactive(settings)


def _apply_config_errors(settings: Settings) -> Settings:
    """Disable changes if config.toml has an error that covers every context, even for a command that uses none.

    Restrictions on particular contexts are applied by `wiring.open_session`, once the context is known.
    """
    if settings.config_path is None or is_absent(settings.config_path):
        return settings
    from zktui.config.loader import read_config

    return settings.restrict(read_config(settings.config_path).global_error_reason())


def _settings(arguments: argparse.Namespace) -> Settings:
    given = vars(arguments)
    if given.get("all_namespaces") and given.get("namespace"):
        raise UsageError("--namespace and --all-namespaces contradict each other.", "Give one of them.")
    return Settings(
        kubeconfig=given.get("kubeconfig"),
        context=given.get("context"),
        namespace=given.get("namespace"),
        all_namespaces=bool(given.get("all_namespaces")),
        ensemble=given.get("ensemble"),
        read_only=bool(given.get("read_only")),
        read_only_reason=os.environ.get(READ_ONLY_REASON_VARIABLE, ""),
        theme=given.get("theme"),
        lessons=bool(given.get("lessons")),
        plain=bool(given.get("plain")),
        served=is_served(),
        state_dir=get_state_dir(),
        config_path=get_config_path(),
    )
