"""Fault injection for the demo cluster."""

from typing import Protocol

from msgspec import Struct


class FaultChoice(Struct, frozen=True):
    """A fault that can be injected or repaired in the demo cluster. `target` may be empty."""

    name: str
    target: str
    description: str


class FaultInjector(Protocol):
    """Injects and repairs faults. Only the demo cluster has an injector."""

    async def list_choices(self) -> tuple[tuple[FaultChoice, ...], str]:
        """Return the choices and a description of the active faults. Raises ZktuiError if there is no reply."""
        ...

    async def apply(self, choice: FaultChoice) -> str:
        """Inject or repair the fault, and return a description of the change. Raises ZktuiError if it is rejected."""
        ...

    def build_node_command(self, fault: str) -> str:
        """Return a command for `--exec` that injects a node fault, such as `reboot-node`, into `{node}`."""
        ...
