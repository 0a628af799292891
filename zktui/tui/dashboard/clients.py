"""The dashboard's list of the busiest clients."""

import math

from zktui.core.load.history import LoadHistory
from zktui.core.load.model import ClientLoad
from zktui.readers.load.client_pods import ClientPods
from zktui.readers.load.clients import MAX_AUTOMATIC_CONNECTIONS, ClientMeter, ClientReading, count_connections
from zktui.readers.load.monitor import FAST_INTERVAL, MAX_PAUSE, PAUSE_FACTOR, RETRY_INTERVAL, SAMPLE_INTERVAL
from zktui.session import Session
from zktui.tui.dashboard.client_table import ClientOrder, ClientRow, build_client_table, rank_clients
from zktui.tui.dashboard.lists import ListPane, build_note, build_source_notes
from zktui.tui.support.theme import Tone
from zktui.util.text import format_count, format_time


class ClientsPane(ListPane):
    """Lists the clients' pods or addresses. It reads them only while it exists, and a long list only on request."""

    ERROR_SUBJECT = "The client list"

    def __init__(self, session: Session, history: LoadHistory) -> None:
        super().__init__("Busiest clients", id="clients")
        self._session = session
        self._load_history = history
        self._meter: ClientMeter | None = None
        """The meter, if its last reading is recent enough to begin the next interval."""
        self._pods = ClientPods(session.cluster)
        self._reading = ClientReading(None, {}, {})
        self._order = ClientOrder.REQUESTS
        self._rows: list[ClientRow] = []
        self._read_timestamp = 0.0
        self._read_due = -math.inf
        self._is_reading = False
        self._is_looking_up = False
        self._shown_state: tuple[object, ...] = ()

    @property
    def _is_automatic(self) -> bool:
        count = count_connections(self._load_history)
        return count is not None and count <= MAX_AUTOMATIC_CONNECTIONS

    def update(self) -> None:
        """Start what is due, and show what is known. Call it at least once a second."""
        if not self._is_automatic:
            self._meter = None
        elif self._session.clock.now() >= self._read_due:
            self._start_reading()
        if not self._is_looking_up and any(map(self._pods.is_due, self._list_visible_addresses())):
            self._is_looking_up = True
            self.run_worker(self._look_up_pods, name="client pods")
        self._paint()

    def reload(self) -> None:
        if not self._is_reading:
            self._meter = None
            self._start_reading()
            self._paint()

    def _start_reading(self) -> None:
        if not self._is_reading:
            self._is_reading = True
            self.run_worker(self._read_clients, name="clients")

    async def _read_clients(self) -> None:
        clock = self._session.clock
        self._read_due = clock.now() + RETRY_INTERVAL
        try:
            meter = self._meter
            if meter is None:
                meter = ClientMeter(self._session.members)
                await meter.read(self._load_history)
                await clock.sleep(FAST_INTERVAL)
            started_at = clock.now()
            self._reading = await meter.read(self._load_history)
        finally:
            self._is_reading = False

        self._meter = meter
        self._rows = rank_clients(self._reading, self._order)
        self._read_timestamp = clock.timestamp()
        if self._reading.clients is not None or not self._reading.missing_sources:
            pause = min(MAX_PAUSE, PAUSE_FACTOR * (clock.now() - started_at))
            self._read_due = max(started_at + SAMPLE_INTERVAL, clock.now() + pause)
        self._paint()
        self.update()

    def switch_order(self) -> None:
        self._order = ClientOrder.CONNECTIONS if self._order is ClientOrder.REQUESTS else ClientOrder.REQUESTS
        self._rows = rank_clients(self._reading, self._order)
        self.page.scroll_home(animate=False, immediate=True)
        self.update()

    def _list_visible_addresses(self) -> list[str]:
        lines_above = max(0, self.page.virtual_size.height - len(self._rows))
        first = self.page.scroll_offset.y - lines_above
        end = first + self.page.size.height
        return [row.ip for row in self._rows[max(0, first) : max(0, end)] if isinstance(row, ClientLoad)]

    async def _look_up_pods(self) -> None:
        try:
            for address in self._list_visible_addresses():
                await self._pods.look_up(address)
                self._paint()
        finally:
            self._is_looking_up = False

    def _paint(self) -> None:
        hosts = {row.ip: self._pods.get_host(row.ip) for row in self._rows if isinstance(row, ClientLoad)}
        status = self._describe_status()
        state = (self._read_timestamp, self._order, hosts, status, self._pods.is_forbidden)
        if state == self._shown_state:
            return
        self._shown_state = state

        reading = self._reading
        rows = build_source_notes(self._load_history, reading.missing_sources, reading.errors)
        if status:
            rows.append(build_note(status))
        if reading.omitted_connections:
            count = format_count(reading.omitted_connections, "connection")
            rows.append(build_note(f"cons omits {count}. To list the TLS port, enable the AdminServer.", Tone.WAITING))
        if self._pods.is_forbidden:
            rows.append(build_note("For pod names, allow listing all pods."))
        if self._rows:
            rows += build_client_table(self._rows, hosts, self._order)
        self.page.show(rows)

    def _describe_status(self) -> str:
        reading = self._reading
        if not self._load_history.list_serving():
            return "No member is answering."
        if self._is_automatic:
            if reading.clients is None:
                return "" if reading.missing_sources or reading.errors else "Measuring…"
            return "" if self._rows or reading.omitted_connections else "No client has an open session."

        if self._is_reading:
            return "Measuring…"
        if reading.clients is not None:
            return f"As of {format_time(self._read_timestamp)}. Press r to measure again."
        count = count_connections(self._load_history)
        return "Press r to measure the clients." if count is None else f"Press r to measure {count:,} connections."
