"""Problems that keep clients from reaching members that serve."""

from collections.abc import Iterator, Mapping

from zktui.core.advice.command_hints import format_kubectl
from zktui.core.diagnosis.exits import list_failing_containers
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Problem, Severity, SubjectKind
from zktui.core.diagnosis.readiness import explain_unready, stays_unready
from zktui.core.discovery.client_services import get_listen_ports
from zktui.core.health.access import BrokenService, CertificateReading, CertificateState, ClientRoute
from zktui.core.kube.labels import Selector
from zktui.core.kube.objects import Pod
from zktui.core.zookeeper.types import Ensemble
from zktui.util.text import format_datetime, summarize_names

MEMBER_NOT_READY = "member-not-ready"
NO_ENDPOINTS = "no-endpoints"
SERVICE_SELECTS_NOTHING = "service-selects-nothing"
SERVICE_WRONG_PORT = "service-wrong-port"
CERTIFICATE_EXPIRED = "certificate-expired"
CERTIFICATE_EXPIRING = "certificate-expiring"


def find_access_problems(facts: Facts) -> Iterator[Problem]:
    yield from _find_broken_service(facts)
    yield from _find_unready_members(facts)
    yield from find_certificate_problems(facts.ensemble, facts.health.access.certificates)


def _find_unready_members(facts: Facts) -> Iterator[Problem]:
    problems = [_build_unready_problem(m.pod, facts) for m in facts.members if stays_unready(m, facts)]
    if not problems:
        return

    routes = facts.health.access.services.routes
    if routes and not any(_has_endpoint(route, facts) for route in routes):
        services = _name_services([route.service.name for route in routes])
        verb = "has" if len(routes) == 1 else "have"
        yield Problem(
            code=NO_ENDPOINTS,
            severity=Severity.CRITICAL,
            kind=SubjectKind.ENSEMBLE,
            subject=facts.ensemble.name,
            summary=f"Clients are cut off: {services} {verb} no Ready endpoint",
            next_step=problems[0].next_step,
            command=problems[0].command,
        )
    yield from problems


def _build_unready_problem(pod: Pod, facts: Facts) -> Problem:
    cause = explain_unready(pod, facts)
    stopped = [unready.name for unready in pod.unready_containers if pod.get_start_time(unready.name) is None]
    has_only_stopped = len(stopped) == len(pod.unready_containers)
    is_failing = not set(stopped).isdisjoint(list_failing_containers(pod, facts.timestamp))
    return Problem(
        code=MEMBER_NOT_READY,
        severity=Severity.WARNING,
        kind=SubjectKind.MEMBER,
        subject=pod.name,
        summary=f"{pod.name} is serving but NotReady",
        cause=cause,
        evidence=cause.evidence,
        next_step=cause.next_step or "check the pod's events.",
        command=cause.command,
        is_repetition=has_only_stopped and is_failing,  # The problem of the failing sidecar gives the same cause.
    )


def _has_endpoint(route: ClientRoute, facts: Facts) -> bool:
    service = route.service
    if route.has_other_pods or service.publishes_unready:
        return True
    return any(member.pod.ready and service.selects(member.pod.labels) for member in facts.view.members)


def _name_services(names: list[str]) -> str:
    noun = "Service" if len(names) == 1 else "Services"
    return f"{noun} {summarize_names(names)}"


def _find_broken_service(facts: Facts) -> Iterator[Problem]:
    broken = facts.health.access.services.broken
    serving = [member.pod for member in facts.members if member.role.is_serving]
    if not broken or not serving:
        return

    first, *others = broken
    yield Problem(
        code=SERVICE_SELECTS_NOTHING if first.wrong_port is None else SERVICE_WRONG_PORT,
        severity=Severity.CRITICAL,
        kind=SubjectKind.ENSEMBLE,
        subject=facts.ensemble.name,
        summary=f"{_describe_fault(first)}, so its clients cannot connect",
        evidence=tuple(map(_describe_fault, others)),
        next_step=_describe_repair(first, facts.ensemble, serving[0]),
        command=format_kubectl("describe", "service", first.service.name, namespace=facts.ensemble.namespace),
    )


def _describe_fault(broken: BrokenService) -> str:
    if broken.wrong_port is None:
        return f"Service {broken.service.name} selects no pod"
    return f"Service {broken.service.name} has the wrong targetPort {broken.wrong_port.target}"


def _describe_repair(broken: BrokenService, ensemble: Ensemble, pod: Pod) -> str:
    if broken.wrong_port is not None:
        ports = get_listen_ports(ensemble, pod)
        is_for_tls = broken.wrong_port.port == ports.secure
        target = ports.secure if is_for_tls else ensemble.get_owner_group(pod).client_port
        return f"set the targetPort of its port {broken.wrong_port.port} to the members' client port, {target}."

    selector = broken.service.selector
    unmatched = Selector.from_labels({key: value for key, value in selector.items() if pod.labels.get(key) != value})
    own = ensemble.statefulset.selector if ensemble.is_statefulset else None
    hint = f" The StatefulSet selects them by {own}." if own is not None and own.requirements else ""
    return f"correct its selector: the members lack the label {unmatched}.{hint}"


def find_certificate_problems(ensemble: Ensemble, readings: Mapping[str, CertificateReading]) -> Iterator[Problem]:
    """Judge the certificates that the members, by name, serve on their TLS client ports."""
    known = {name: reading for name, reading in readings.items() if reading.state is not None}
    for state in (CertificateState.EXPIRED, CertificateState.EXPIRING):
        affected = {name: reading for name, reading in known.items() if reading.state is state}
        if affected:
            yield _build_certificate_problem(ensemble, state, affected, affects_all=len(affected) == len(known))


def _build_certificate_problem(
    ensemble: Ensemble, state: CertificateState, affected: Mapping[str, CertificateReading], *, affects_all: bool
) -> Problem:
    handshakes = [reading.handshake for reading in affected.values()]
    certificates = [handshake.certificate for handshake in handshakes if handshake.certificate is not None]
    date = format_datetime(min(certificate.not_after for certificate in certificates))
    members = "" if affects_all else f" on {summarize_names(affected)}"
    is_expired = state is CertificateState.EXPIRED
    verb = "expired" if is_expired else "expires"

    evidence: tuple[str, ...] = ()
    is_self_signed = any(certificate.is_self_signed for certificate in certificates)
    if is_self_signed:
        evidence = ("It is self-signed. Java clients that trust it directly ignore its dates, but most others do not",)
    cuts_off_clients = is_expired and affects_all and not is_self_signed

    return Problem(
        code=CERTIFICATE_EXPIRED if is_expired else CERTIFICATE_EXPIRING,
        severity=Severity.CRITICAL if cuts_off_clients else Severity.WARNING,
        kind=SubjectKind.ENSEMBLE,
        subject=ensemble.name,
        summary=f"The certificate of TLS port {handshakes[0].port}{members} {verb} at {date}",
        evidence=evidence,
        next_step="renew it. If the file is already new, restart the members one at a time to load it.",
    )
