"""Flags must be typed in full: `--f --acc` does not mean `--force --accept-outage`."""

import argparse
from collections.abc import Iterator
from typing import cast

import pytest

from zktui.cli import parser as cli_parser
from zktui.cli.main import main
from zktui.demo.__main__ import build_parser as build_demo_parser


def walk_parsers(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    """Yield the parser and the parsers of all its subcommands, recursively."""
    yield parser
    for action in parser._actions:  # pyright: ignore[reportPrivateUsage]  # argparse has no public API for this
        choices: object = action.choices
        if isinstance(choices, dict):  # subcommand choices are a dict; others are a tuple
            for subparser in cast("dict[str, argparse.ArgumentParser]", choices).values():
                yield from walk_parsers(subparser)


PARSERS = {parser.prog: parser for parser in walk_parsers(cli_parser.build_parser())}
ALL_PARSERS = [*PARSERS.values(), build_demo_parser()]


def test_every_subcommand_is_walked() -> None:
    assert {"zktui", "zktui maintain", "zktui rollout undo", "zktui drill storage", "zktui demo"} <= PARSERS.keys()


@pytest.mark.parametrize("parser", ALL_PARSERS, ids=lambda parser: parser.prog)
def test_no_parser_accepts_abbreviated_flags(parser: argparse.ArgumentParser) -> None:
    assert parser.allow_abbrev is False


@pytest.mark.parametrize(
    ("argv", "rejected_flags"),
    [
        (["maintain", "node-1", "--f", "--acc"], "--f --acc"),
        (["maintain", "node-1", "--accept"], "--accept"),
        (["drill", "storage", "--accept-out"], "--accept-out"),
        (["rollout", "undo", "--to-rev", "1"], "--to-rev"),
        (["--read", "status"], "--read"),
    ],
)
def test_abbreviation_is_rejected_with_one_line_error(
    argv: list[str], rejected_flags: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as exc_info:
        main(argv)
    assert exc_info.value.code == 2
    err = capsys.readouterr().err
    assert err.count("\n") == 1 and f"unrecognized arguments: {rejected_flags}" in err


def test_full_flags_and_short_flags_with_attached_value_parse() -> None:
    args = cli_parser.build_parser().parse_args(
        ["maintain", "node-1", "--force", "--accept-outage", "-lpool=zk", "--timeout=5m"]
    )
    assert (args.force, args.accept_outage, args.selector, args.timeout) == (True, True, "pool=zk", 300.0)
