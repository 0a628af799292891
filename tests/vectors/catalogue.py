"""All cases, and the files that hold a real server's replies to them."""

import json
from pathlib import Path

from tests.vectors import cases_eviction, cases_kubelet, cases_reading, cases_watching, cases_writing
from tests.vectors.recorder import Case, Exchange

RECORDED_DIR = Path(__file__).parent / "recorded"
NODE_CASES: dict[str, Case] = cases_kubelet.NODE_CASES
CASES: dict[str, Case] = {
    **cases_eviction.CASES,
    **cases_reading.CASES,
    **cases_watching.CASES,
    **cases_writing.CASES,
    **cases_kubelet.CASES,
    **NODE_CASES,
}


def load_exchanges(case: str) -> list[Exchange]:
    return json.loads((RECORDED_DIR / f"{case}.json").read_text())["exchanges"]


def load_reply(case: str, exchange_name: str) -> Exchange:
    """Return one recorded reply: its status, its headers, and its body, text, events or messages."""
    return next(exchange["reply"] for exchange in load_exchanges(case) if exchange["name"] == exchange_name)


def save_exchanges(version: str, case: str, exchanges: list[Exchange]) -> None:
    RECORDED_DIR.mkdir(exist_ok=True)
    document = {"kubernetes": version, "exchanges": exchanges}
    (RECORDED_DIR / f"{case}.json").write_text(json.dumps(document, indent=1, sort_keys=True) + "\n")
