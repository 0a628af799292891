"""The options of a run in its journal and its report: a line that can be typed again."""

from __future__ import annotations

import random
import shlex

import pytest
from msgspec.structs import replace

from zktui.cli.commands.maintain import build_request
from zktui.cli.parser import build_parser
from zktui.maintenance.model.run import Hold, HoldKind, Options
from zktui.maintenance.state.journal_header import format_option_flags, options_to_json


def some(dice: random.Random) -> Options:
    """Any options that a person can choose."""
    return Options(
        grace_period=dice.choice([None, 5, 30]),
        timeout=dice.choice([0.0, 90.0]),
        delete_emptydir_data=dice.random() < 0.5,
        ignore_daemonsets=dice.random() < 0.5,
        force=dice.random() < 0.5,
        pod_selector=dice.choice(["", "app=web,tier in (a,b)", "!old"]),
        skip_wait_for_delete_timeout=dice.choice([0, 60]),
        accept_outage=dice.random() < 0.5,
        spare=dice.choice([None, 0, 2]),
        dwell=dice.choice([None, 2.5]),
        hold=dice.choice([Hold(), Hold(HoldKind.LEAVE), Hold(HoldKind.SECONDS, 600.0)]),
        cordon_ahead=dice.random() < 0.5,
        keep_node=dice.random() < 0.5,
        probe=dice.random() < 0.5,
        probe_writes=dice.random() < 0.5,
        acknowledged=frozenset(dice.sample(["no-budget", "unknown-zookeeper:podset/my zk"], dice.randrange(3))),
    )


@pytest.mark.parametrize("seed", range(40))
def test_options_can_be_typed_again_as_the_report_names_them(seed: int) -> None:
    options = some(random.Random(seed))
    line = " ".join(format_option_flags(options_to_json(options)))
    request = build_request(build_parser(only=["maintain"]).parse_args(["maintain", "node-1", *shlex.split(line)]))
    assert (request.options, request.hold or Hold()) == (
        replace(options, hold=Hold()),
        options.hold,
    )
