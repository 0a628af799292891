"""The `zktui maintain` command line that is equivalent to a review."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zktui.core.command_hints import ConnectionFlags
from zktui.core.zookeeper.types import EnsembleKey
from zktui.maintenance.model.options import NO_HOLD, HoldKind, Options
from zktui.maintenance.state.journal_metadata import format_option_flags, options_to_json
from zktui.session import Session


def has_command_line(nodes: Sequence[str], options: Options) -> bool:
    """Return whether `zktui maintain` accepts these options. Only the wizard leaves the last of several nodes."""
    return options.hold.kind is not HoldKind.LEAVE or len(nodes) == 1


def format_command_line(
    session: Session,
    ensemble: EnsembleKey | None,
    nodes: Sequence[str],
    options: Options,
    note: str,
    redact: Callable[[str], str] = str,
) -> str:
    """Return the shell-quoted command, which reaches the same cluster from any shell and asks before it starts.

    `redact` is applied to the user's own texts before they are quoted, because quoting would disguise a secret.
    """
    context, settings = session.context, session.settings
    connection = ConnectionFlags(context.context if context.kubeconfig else "", context.kubeconfig)
    scope = ["-A"] if settings.all_namespaces else [] if ensemble else ["-n", settings.namespace or context.namespace]
    name = f"{ensemble.namespace}/{ensemble.name}" if ensemble is not None else settings.ensemble
    values = options_to_json(options)
    if options.hold.kind is HoldKind.ASK:
        values["hold"] = HoldKind.ASK.value  # so that a --yes which is added later does not remove the hold
    elif options.has_work and options.hold == NO_HOLD:
        del values["hold"]
    if options.exec is not None:
        values["exec"] = redact(options.exec.template)
    if note:
        values["note"] = redact(note)
    command = connection.format_zktui(*scope, *(["--ensemble", name] if name else []), "maintain", *nodes)
    return " ".join((command, *format_option_flags(values)))
