"""Ranks the clients of a reading, and formats them as a table."""

import enum
from collections.abc import Collection, Mapping, Sequence

from zktui.core.load.model import ClientLoad, UnlistedLoad
from zktui.readers.load.client_pods import ClientHost
from zktui.readers.load.clients import ClientReading
from zktui.tui.dashboard.lists import MAX_ROWS
from zktui.tui.ensemble.load_format import NO_VALUE, format_rate
from zktui.tui.support.format import CellContent
from zktui.tui.support.text import Span
from zktui.tui.support.theme import Tone
from zktui.tui.widgets.page import PageRow, build_table_rows
from zktui.util.document import TableColumn

ClientRow = ClientLoad | UnlistedLoad


class ClientOrder(enum.Enum):
    REQUESTS = "req/s"
    CONNECTIONS = "conns"

    def get_sort_key(self, row: ClientRow) -> tuple[int, int, str]:
        # Clients that only ping must not change places at each reading.
        rate = round(row.request_rate) if row.request_rate >= 1 else 0
        connections, ip = (row.connections, row.ip) if isinstance(row, ClientLoad) else (0, "")
        if self is ClientOrder.REQUESTS:
            return -rate, -connections, ip
        return -connections, -rate, ip


def rank_clients(reading: ClientReading, order: ClientOrder) -> list[ClientRow]:
    """Return the top of both rankings, so that a client that leaks idle connections is listed too."""
    kept: set[ClientRow] = set()
    for ranking in ClientOrder:
        kept.update(sorted(reading.clients or (), key=ranking.get_sort_key)[:MAX_ROWS])
    if reading.unlisted is not None:
        kept.add(reading.unlisted)
    return sorted(kept, key=order.get_sort_key)


def build_client_table(
    rows: Sequence[ClientRow], hosts: Mapping[str, ClientHost | None], order: ClientOrder
) -> list[PageRow]:
    """Build the table. `hosts` has the pod or node of each row's address."""
    columns = (
        *(TableColumn(_build_title(ranking, order), align_right=True) for ranking in ClientOrder),
        TableColumn("client", keeps_end=True),
        TableColumn("member", drop_priority=1),
        TableColumn("busiest session", drop_priority=2, keeps_end=True),
    )
    cells = [
        _format_client(row, hosts[row.ip]) if isinstance(row, ClientLoad) else _format_unlisted(row) for row in rows
    ]
    return build_table_rows(columns, cells)


def _build_title(ranking: ClientOrder, order: ClientOrder) -> str:
    return f"▼{ranking.value}" if ranking is order else f" {ranking.value}"


def _format_client(client: ClientLoad, host: ClientHost | None) -> tuple[CellContent, ...]:
    name = client.ip
    if host is not None:
        name = host.name if host.kind == "pod" else host.label
    session = NO_VALUE if client.busiest_session is None else hex(client.busiest_session)
    return (
        format_rate(client.request_rate),
        str(client.connections),
        name,
        _format_members(client.members),
        Span(session, Tone.DIM),
    )


def _format_unlisted(load: UnlistedLoad) -> tuple[CellContent, ...]:
    cause = "(TLS or short sessions)" if load.may_use_tls else "(short sessions)"
    return format_rate(load.request_rate), NO_VALUE, Span(cause, Tone.WAITING), _format_members(load.members), ""


def _format_members(members: Collection[str]) -> str:
    return next(iter(members)) if len(members) == 1 else f"{len(members)} members"
