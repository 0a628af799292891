"""What a review is asked, and the clients with which it reads the answer."""

from typing import Protocol

from msgspec import Struct

from zktui.core.interfaces import PodExecutor
from zktui.core.kube.objects import PodTemplate
from zktui.core.kube.required_objects import RequiredObject
from zktui.core.kube.unstructured import Unstructured
from zktui.safety.lease.holder import LeaseObservations
from zktui.safety.model.options import DEFAULT_OPTIONS, StopOptions
from zktui.safety.model.ways import Way
from zktui.safety.monitor.member_monitor import MonitorClients
from zktui.safety.snapshot.admission import NO_CHANGE, TemplateChange


class Replacement(Struct, frozen=True):
    """What the operation changes before the members start again. By default, that is nothing."""

    change: TemplateChange = NO_CHANGE
    template: PodTemplate | None = None
    """The change's whole template, decoded."""
    applied: frozenset[RequiredObject] = frozenset()
    """The objects that come with the template, and need not exist yet."""
    services: tuple[Unstructured, ...] = ()
    """The Services that change, as they will be."""
    repairs: frozenset[str] = frozenset()
    """The codes of the stops whose cause the change may remove. They only warn, and the gates decide later."""

    @property
    def changes_other_objects(self) -> bool:
        """Whether other objects than the StatefulSet change before the first member is stopped."""
        return any(item.kind != "StatefulSet" for item in self.applied)


class StopRequest(Struct, frozen=True):
    way: Way
    options: StopOptions = DEFAULT_OPTIONS
    replacement: Replacement = Replacement()


class ReviewClients(MonitorClients, Protocol):
    """The clients of every operation provide these."""

    @property
    def executor(self) -> PodExecutor | None: ...
    @property
    def lease_observations(self) -> LeaseObservations: ...
