"""`zktui runs`: list past runs and show their reports. It needs no cluster."""

import argparse

from zktui.cli.arguments import Parser, add_output_flag, add_verbose_flag
lazy from zktui.cli.handlers.runs import RunsRequest, show_runs
lazy from zktui.config.settings import Settings

HELP = "list past maintenance runs, or show a run's report"
EXAMPLES = ("  # List the runs recorded on this machine", "last -o json  # Print the latest report as JSON")


def add_flags(parser: Parser) -> None:
    parser.add_argument("run", nargs="?", default="", metavar="RUN", help="run ID, a prefix of it, or 'last'")
    add_output_flag(parser, "json", "jsonl")
    add_verbose_flag(parser, "show every section of the report")


def run(args: argparse.Namespace, settings: Settings) -> int:
    return show_runs(settings.state_dir, RunsRequest(args.run, args.output, args.verbose))
