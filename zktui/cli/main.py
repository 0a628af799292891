"""The command-line entry point. It imports only what the chosen command needs."""

import argparse
import codecs
import os
import sys
from collections.abc import Sequence
from typing import cast

from zktui.cli import registry
from zktui.cli.arguments import Parser
from zktui.cli.leading_options import move_leading_options
from zktui.cli.parser import build_parser, find_candidate_commands, normalize_bool_flags, normalize_help_commands
from zktui.config.settings import (
    READ_ONLY_REASON_VARIABLE,
    Settings,
    get_config_path,
    get_state_dir,
    is_absent,
    is_served,
    resolve_target,
)
from zktui.util import terminal
from zktui.util.errors import EXIT_FAILED, EXIT_INTERRUPTED, EXIT_USAGE, UsageError, ZktuiError
lazy from zktui.cli import bootstrap
lazy from zktui.cli.completion import complete
lazy from zktui.cli.debug_flag import describe_invocation, run_with_debug_log
lazy from zktui.cli.styled_text import format_prose, get_styled_width
lazy from zktui.config.loader import read_config
lazy from zktui.util.crash_report import report_crash
lazy from zktui.util.redact import redact_secrets
lazy from zktui.util.text import sanitize


def main(argv: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code. Errors caused by a user or a server print no traceback."""
    if "_ARGCOMPLETE" in os.environ:
        complete()
    terminal.init_streams()
    try:
        code = _main(sys.argv[1:] if argv is None else argv)
    except SystemExit as system_exit:  # --help, --version and usage errors
        terminal.write_stdout("")
        if system_exit.code or not terminal.is_stdout_lost():
            raise
        code = EXIT_FAILED
    return code or (EXIT_FAILED if terminal.is_stdout_lost() else code)


def _main(argv: Sequence[str]) -> int:
    try:
        parser, arguments = _prepare_parser(argv)
        args = _decode_arguments(parser.parse_args(arguments))
        if sys.platform == "win32":
            raise UsageError("Windows is not supported.", "Install and run zktui in WSL: https://aka.ms/wsl")
        if (path := vars(args).get("debug_log")) is None:
            return _dispatch(args)
        return run_with_debug_log(path, describe_invocation(parser, arguments), lambda: _dispatch(args))
    except ZktuiError as error:
        _print_error(error)
        return error.exit_code
    except KeyboardInterrupt:
        terminal.write_stderr("zktui: interrupted.\n")
        return EXIT_INTERRUPTED
    except Exception as error:  # noqa: BLE001  # any other error is reported in one line
        if isinstance(error, UnicodeEncodeError) and codecs.lookup(error.encoding) == codecs.lookup(_FS_ENCODING):
            reason = f"Cannot encode {error.object!r} in the locale's encoding, {_FS_ENCODING}."
            terminal.write_stderr(f"zktui: {reason} Set LC_ALL=C.UTF-8.\n")
            return EXIT_USAGE
        report_crash(error, get_state_dir())
        return EXIT_FAILED


def _prepare_parser(argv: Sequence[str]) -> tuple[Parser, Sequence[str]]:
    """Return the parser for these arguments, and the arguments with kubectl's forms rewritten for it."""
    arguments = normalize_bool_flags(argv)
    parser = _build_parser_for(arguments)
    arguments = move_leading_options(parser, arguments)

    with_help_flags = normalize_help_commands(arguments, _get_program_name())
    if with_help_flags != arguments:
        return _build_parser_for(with_help_flags), with_help_flags
    return parser, arguments


def _build_parser_for(arguments: Sequence[str]) -> Parser:
    bare = not {*arguments}.intersection(registry.list_commands())  # help, --version or an unknown command
    return build_parser(_get_program_name(), find_candidate_commands(arguments), bare=bare)


def _get_program_name() -> str:
    """Return the program name for help texts. kubectl starts a plugin by its file name."""
    return "kubectl zktui" if os.path.basename(sys.argv[0]) == "kubectl-zktui" else "zktui"  # noqa: PTH119


_FS_ENCODING = sys.getfilesystemencoding()
PATH_ARGUMENTS = ("kubeconfig", "keep", "write_kubeconfig", "debug_log")


def _decode_arguments(args: argparse.Namespace) -> argparse.Namespace:
    """Decode as UTF-8 any arguments that are invalid in the locale's encoding. File names keep their bytes."""
    for name, value in vars(args).items():
        if name in PATH_ARGUMENTS:
            continue
        if isinstance(value, str):
            setattr(args, name, _decode_argument(value))
        elif isinstance(value, list):
            setattr(args, name, [_decode_argument(argument) for argument in cast("list[str]", value)])
    return args


def _decode_argument(argument: str) -> str:
    try:
        argument.encode()
    except UnicodeEncodeError:
        try:
            return os.fsencode(argument).decode()
        except UnicodeError:
            reason = f"An argument is not valid UTF-8: {os.fsencode(argument).decode(errors='backslashreplace')}."
            raise UsageError(reason, "Check the encoding of your terminal.") from None
    return argument


def _print_error(error: ZktuiError) -> None:
    """Print the error without secrets and control characters, because it may quote servers, plugins and files."""
    text = "\n".join(map(sanitize, redact_secrets(str(error)).split("\n")))
    terminal.write_stderr(format_prose(f"zktui: {text}", get_styled_width(sys.stderr)) + "\n")


def _dispatch(args: argparse.Namespace) -> int:
    settings = _apply_config_errors(_build_settings(args))
    if settings.plain:
        terminal.enable_plain_mode()
    if args.command is not None:
        return registry.load_command(args.command).run(args, settings)
    if not settings.served:
        terminal.require_terminal("For text output, run: zktui status")
    return bootstrap.run_interactive(settings)


def _apply_config_errors(settings: Settings) -> Settings:
    """Disable changes if config.toml has an error that covers every context, even for a command that uses none.

    Restrictions on particular contexts are applied by `bootstrap.open_session`, once the context is known.
    """
    if settings.config_path is None or is_absent(settings.config_path):
        return settings
    return settings.restrict(read_config(settings.config_path).global_error_reason())


def _build_settings(args: argparse.Namespace) -> Settings:
    flags = vars(args)
    settings = Settings(
        kubeconfig=flags.get("kubeconfig"),
        context=flags.get("context"),
        namespace=flags.get("namespace"),
        all_namespaces=bool(flags.get("all_namespaces")),
        ensemble=flags.get("ensemble"),
        read_only=bool(flags.get("read_only")),
        read_only_reason=os.environ.get(READ_ONLY_REASON_VARIABLE, ""),
        theme=flags.get("theme"),
        lessons=bool(flags.get("lessons")),
        plain=bool(flags.get("plain")),
        served=is_served(),
        state_dir=get_state_dir(),
        config_path=get_config_path(),
    )
    return resolve_target(settings, flags.get("statefulset") or "")
