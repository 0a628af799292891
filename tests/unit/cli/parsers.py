"""The argument parser of every command and subcommand."""

from collections.abc import Iterator

from zktui.cli.arguments import Parser, get_subcommands
from zktui.cli.parser import build_parser


def walk_parsers(parser: Parser) -> Iterator[Parser]:
    yield parser
    for subparser in get_subcommands(parser).values():
        yield from walk_parsers(subparser)


PARSERS = {parser.prog: parser for parser in walk_parsers(build_parser())}
