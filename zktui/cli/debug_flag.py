"""Implements `--debug-log`: opens the file, and records how the command started and ended."""

import argparse
import errno
from collections.abc import Callable, Sequence
from contextlib import closing
from pathlib import Path

from zktui.cli.arguments import get_options, get_subcommands
from zktui.util.crash_report import format_versions
from zktui.util.debug_file import DebugFileHandler
from zktui.util.debug_log import describe_exception, log_crash, main_log
from zktui.util.errors import UsageError, ZktuiError


def run_with_debug_log(path: str, invocation: str, command: Callable[[], int]) -> int:
    """Run a command, and flush the log however it ends. Raises UsageError first if the file cannot be opened."""
    try:
        handler = DebugFileHandler(Path(path))
    except OSError as error:
        reason = "no process is reading from it" if error.errno == errno.ENXIO else error.strerror
        message = f"Cannot open the debug log {path}: {reason}."
        raise UsageError(message, "Nothing was changed. Pass a writable file to --debug-log.") from None

    with closing(handler):
        handler.attach()
        main_log.debug("start: %s", "; ".join(format_versions().splitlines()))
        main_log.debug("command: %s", invocation)
        try:
            code = command()
        except (ZktuiError, KeyboardInterrupt, SystemExit) as error:
            main_log.debug("exit: %s", describe_exception(error))
            raise
        except Exception as error:
            log_crash(error)
            raise
        main_log.debug("exit: code %d", code)
        return code


def describe_invocation(parser: argparse.ArgumentParser, argv: Sequence[str]) -> str:
    """Return the command and the names of its flags. Values are left out, because any of them may be a secret."""
    words = ["zktui"]
    for argument in argv:
        if argument == "--":
            break
        if subparser := get_subcommands(parser).get(argument):
            parser = subparser
            words.append(argument)
        elif (flag := argument.partition("=")[0]) in get_options(parser):
            words.append(flag)
    return " ".join(words)
