"""A flag is what was typed in full: `--f --acc` is not `--force --accept-outage`."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from typing import cast

import pytest

from zktui.cli import parser as flags
from zktui.cli.main import main
from zktui.demo.__main__ import build_parser as demo_parser


def walk(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    """This parser and those of all its subcommands, however deep."""
    yield parser
    for action in parser._actions:  # pyright: ignore[reportPrivateUsage]  # argparse tells it in no other way
        choices: object = action.choices
        if isinstance(choices, dict):  # of subcommands; any other are a tuple
            for below in cast("dict[str, argparse.ArgumentParser]", choices).values():
                yield from walk(below)


PARSERS = {each.prog: each for each in walk(flags.build_parser())}
ALL = [*PARSERS.values(), demo_parser()]


def test_every_subcommand_is_walked() -> None:
    assert {"zktui", "zktui maintain", "zktui rollout undo", "zktui drill storage", "zktui demo"} <= PARSERS.keys()


@pytest.mark.parametrize("parser", ALL, ids=lambda each: each.prog)
def test_no_parser_takes_an_abbreviated_flag(parser: argparse.ArgumentParser) -> None:
    assert parser.allow_abbrev is False


@pytest.mark.parametrize(
    ("typed", "wrong"),
    [
        (["maintain", "node-1", "--f", "--acc"], "--f --acc"),
        (["maintain", "node-1", "--accept"], "--accept"),
        (["drill", "storage", "--accept-out"], "--accept-out"),
        (["rollout", "undo", "--to-rev", "1"], "--to-rev"),
        (["--read", "status"], "--read"),
    ],
)
def test_an_abbreviation_is_refused_in_one_line(
    typed: list[str], wrong: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(typed)
    assert ended.value.code == 2
    told = capsys.readouterr().err
    assert told.count("\n") == 1 and f"unrecognized arguments: {wrong}" in told


def test_full_flags_and_short_ones_with_their_value_are_as_before() -> None:
    given = flags.build_parser().parse_args(
        ["maintain", "node-1", "--force", "--accept-outage", "-lpool=zk", "--timeout=5m"]
    )
    assert (given.force, given.accept_outage, given.selector, given.timeout) == (True, True, "pool=zk", 300.0)
