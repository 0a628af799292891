"""Tests that a run's options, as its journal and report show them, are a valid command line."""

import random
import shlex

import pytest
from msgspec.structs import replace

from zktui.cli.commands.maintain import build_request
from zktui.cli.parser import build_parser
from zktui.maintenance.model.options import Hold, HoldKind, Options
from zktui.maintenance.state.journal_metadata import format_option_flags, options_to_json


def make_random_options(rng: random.Random) -> Options:
    """Return a random combination of the options that a user can choose."""
    return Options(
        grace_period=rng.choice([None, 5, 30]),
        timeout=rng.choice([0.0, 90.0]),
        delete_emptydir_data=rng.random() < 0.5,
        ignore_daemonsets=rng.random() < 0.5,
        force=rng.random() < 0.5,
        pod_selector=rng.choice(["", "app=web,tier in (a,b)", "!old"]),
        skip_wait_for_delete_timeout=rng.choice([0, 60]),
        accept_outage=rng.random() < 0.5,
        spare=rng.choice([None, 0, 2]),
        dwell=rng.choice([None, 2.5]),
        hold=rng.choice([Hold(), Hold(HoldKind.LEAVE), Hold(HoldKind.SECONDS, 600.0)]),
        keep_node=rng.choice([None, True, False]),
        probe=rng.random() < 0.5,
        probe_writes=rng.random() < 0.5,
        acknowledged=frozenset(rng.sample(["no-budget", "unknown-zookeeper:podset/my zk"], rng.randrange(3))),
    )


@pytest.mark.parametrize("seed", range(40))
def test_options_round_trip_through_reported_flags(seed: int) -> None:
    options = make_random_options(random.Random(seed))
    line = " ".join(format_option_flags(options_to_json(options)))
    request = build_request(build_parser(only=["maintain"]).parse_args(["maintain", "node-1", *shlex.split(line)]))
    assert (request.options, request.hold or Hold()) == (replace(options, hold=Hold()), options.hold)
