"""Operations other than a maintenance. They are previewed, confirmed, and run regardless of the open screen."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Protocol

from zktui.core.diagnosis.facts import NamespacedName
from zktui.operations.summary import OperationPreview, OperationResult, ProgressEvent, ProgressKind
from zktui.safety.model.errors import RunStartError
from zktui.util.concurrency import spawn_task

ProgressCallback = Callable[[ProgressEvent], None]


class Operation(Protocol):
    """An operation that `OperationScreen` can preview and start."""

    is_question_open: bool
    """Set while the user is being asked whether to stop. An operation that can stop then restarts no member."""

    @property
    def title(self) -> str: ...

    @property
    def verb(self) -> str:
        """The label of the confirmation key, such as `restart`."""
        ...

    @property
    def can_stop(self) -> bool:
        """Whether the operation can be stopped midway, after the step in progress."""
        ...

    async def prepare(self) -> OperationPreview:
        """Read the current state, and return the preview. Changes nothing and never raises."""
        ...

    async def execute(self, confirmation: str, on_progress: ProgressCallback) -> OperationResult:
        """Execute the prepared operation. It is never cancelled. Raises `RunStartError` if nothing was changed."""
        ...

    def stop(self) -> None: ...


@dataclass
class OperationRun:
    """A running or finished operation, with its progress lines."""

    operation: Operation
    lines: list[ProgressEvent] = field(default_factory=list[ProgressEvent])
    result: OperationResult | None = None
    waiting_for: str = ""
    restarting: NamespacedName | None = None

    def record(self, event: ProgressEvent) -> None:
        self.restarting = event.restarting
        if event.kind is ProgressKind.WAIT:
            self.waiting_for = event.text
        else:
            self.waiting_for = ""
            self.lines.append(event)


CRASH_MESSAGE = "Internal error"
CRASH_HINT = "Some changes may have been applied. Check the ensemble before you retry."


def _reraise(error: Exception) -> str:
    raise error


class OperationRunner:
    """Runs one operation at a time. An operation belongs to no screen, and continues while another one is open."""

    def __init__(
        self,
        on_finished: Callable[[OperationRun], object] = lambda _: None,
        report_error: Callable[[Exception], str] = _reraise,
    ) -> None:
        """`on_finished` receives each finished run. `report_error` saves a crash report and returns its location."""
        self._on_finished = on_finished
        self._report_error = report_error
        self.latest: OperationRun | None = None
        """The current run, or else the last one."""
        self._task: asyncio.Task[None] | None = None

    @property
    def active_run(self) -> OperationRun | None:
        return self.latest if self.latest is not None and self.latest.result is None else None

    @property
    def restarting(self) -> NamespacedName | None:
        """The member that the running operation is replacing."""
        return self.active_run.restarting if self.active_run is not None else None

    def start(self, operation: Operation, confirmation: str) -> OperationRun | None:
        """Start the operation and return its run, or None if another operation is running."""
        if self.active_run is not None:
            return None
        run = OperationRun(operation)
        self.latest = run

        async def execute() -> None:
            try:
                run.result = await operation.execute(confirmation, run.record)
            except RunStartError as error:
                run.result = OperationResult(succeeded=False, text=f"{error.message} {error.hint}".strip())
            except Exception as error:  # noqa: BLE001  # A crashed run must not appear to run forever.
                text = f"{CRASH_MESSAGE} ({type(error).__name__}). {CRASH_HINT} {self._report_error(error)}"
                run.result = OperationResult(succeeded=False, text=text, is_unknown=True)
            self._on_finished(run)

        self._task = spawn_task(execute(), f"work: {operation.title}")
        return run

    async def stop(self) -> None:
        """Stop the running operation after its current step, and wait for it."""
        run = self.active_run
        if run is not None and self._task is not None:
            run.operation.stop()
            await asyncio.wait({self._task})
