"""Faults of the wire between zktui and the API server, for some seconds from a chosen request on."""

from __future__ import annotations

import random
import re
import time
from collections import Counter
from dataclasses import dataclass, field

from tests.scenarios.fault_proxy import DELAYED, GARBAGE, LOST, REPLY_LOST, STALLED, THROTTLED, TRUNCATED

FAULTS = {
    "answers come late": DELAYED,
    "no answer": STALLED,
    "answers are cut": TRUNCATED,
    "connections are reset": LOST,
    "answers are lost": REPLY_LOST,
    "401": "unauthorized",
    "403": "forbidden",
    "409": "conflict",
    "410": "expired",
    "429": THROTTLED,
    "500": "500",
    "503": "503",
    "no JSON": GARBAGE,
}
"""As people say it, and as the wire knows it."""


@dataclass
class Storm:
    """What `Between` asks: the fault for a `share` of the requests, for `seconds` from the first that `begins`."""

    fault: str
    seconds: float
    rng: random.Random
    begins: str = ""
    share: float = 0.7
    hit: Counter[str] = field(default_factory=Counter[str])
    """What it has befallen."""
    since: float | None = None

    def __call__(self, line: str) -> str:
        if self.since is None and re.search(self.begins, line):
            self.since = time.monotonic()
        if self.since is None or time.monotonic() - self.since > self.seconds or self.rng.random() >= self.share:
            return ""
        self.hit[line.partition("?")[0]] += 1
        return FAULTS[self.fault]
