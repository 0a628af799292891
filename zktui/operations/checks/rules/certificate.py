"""The check of the certificate that the TLS client port serves. The shared diagnosis decides what is a problem."""

from collections.abc import Iterable, Iterator

from zktui.core.diagnosis.problem import Severity
from zktui.core.diagnosis.rules.access import find_certificate_problems
from zktui.core.health.access import CertificateState
from zktui.operations.checks.inventory.model import Inventory
from zktui.operations.checks.model import WHOLE_ENSEMBLE, Chapter, Check, CheckEvidence, CheckResult
from zktui.util.structs import replace
from zktui.util.text import format_datetime, group_names, to_sentence


def check_certificate(inventory: Inventory) -> Iterable[Check]:
    """Yield nothing for an ensemble without a TLS client port."""
    readings = inventory.certificates
    if not readings:
        return
    check = Check("sanity.certificate", Chapter.SANITY, "Certificate of the TLS client port", evidence=())
    if all(reading.state is None for reading in readings.values()):
        errors = {name: f"port {r.handshake.port}: {r.handshake.error}" for name, r in readings.items()}
        yield replace(check, unmeasured_reason=f"the handshake failed on {group_names(errors)}")
        return

    evidence: list[CheckEvidence] = []
    advice: list[str] = []
    for problem in find_certificate_problems(inventory.ensemble, readings):
        result = CheckResult.FAIL if problem.severity is Severity.CRITICAL else CheckResult.WARN
        evidence.append(CheckEvidence(WHOLE_ENSEMBLE, result, problem.message))
        advice += [*map(to_sentence, problem.evidence), f"Next: {problem.next_step}"]
    yield replace(check, evidence=(*evidence, *_iter_valid(inventory)), advice=" ".join(dict.fromkeys(advice)))


def _iter_valid(inventory: Inventory) -> Iterator[CheckEvidence]:
    for name, reading in inventory.certificates.items():
        handshake = reading.handshake
        if handshake.certificate is not None and reading.state is CertificateState.VALID:
            text = f"valid until {format_datetime(handshake.certificate.not_after)} on port {handshake.port}"
            yield CheckEvidence(name, CheckResult.PASS, text)
