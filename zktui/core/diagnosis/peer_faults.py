"""Explains a member that does not serve by its way to the other members."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence

from zktui.core.advice.command_hints import format_kubectl, format_zktui
from zktui.core.diagnosis.facts import Facts
from zktui.core.diagnosis.problem import Cause
from zktui.core.health.investigation import BrokenLink, LinkFault
from zktui.core.zookeeper.log_quote import LogQuote
from zktui.core.zookeeper.quorum_verifier import is_quorum
from zktui.core.zookeeper.responses import is_looking, is_responding
from zktui.core.zookeeper.server_address import host_matches_pod, normalize_host
from zktui.core.zookeeper.types import Member, ServerMode, VoterView
from zktui.util.natsort import sort_naturally
from zktui.util.text import format_time, summarize_names

NAME_NOT_RESOLVED = "NameNotResolved"
PEER_UNREACHABLE = "PeerUnreachable"
UNKNOWN_HOST = "UnknownHost"
"""The log itself shows that a peer's name does not exist, so that no test can add anything."""
DNS_CACHE_SECONDS = 30.0
"""For so long after a pod's start, DNS may still answer that its name does not exist."""

_LOGGED_FAULTS = (LinkFault.LOGGED_UNKNOWN_NAME, LinkFault.LOGGED_LOOKUP_FAILURE)
_UNKNOWN_HOST_PATTERN = re.compile(
    r"UnknownHostException: (?P<host>[\w.-]+)(?P<answer>: Name (?:or service not known|does not resolve))?"
)


def explain_peer_fault(member: Member, facts: Facts) -> Cause | None:
    """Return the broken links that keep the member from serving. Without a leader, all members share one cause."""
    members = {other.pod.name: other for other in facts.members if is_responding(other)}
    known = (*facts.health.investigation.broken_links, *_iter_logged_links(members.values(), facts))
    links = [link for link in known if _still_applies(link, members.get(link.source), members.get(link.target))]
    if not links or not _is_cut_off(member, links, facts):
        return None

    if any(other.role.is_serving for other in members.values()):
        outgoing = [link for link in links if link.source == member.pod.name]
        incoming = [link for link in links if link.target == member.pod.name]
        links = outgoing if _is_cut_off(member, outgoing, facts) else [*outgoing, *incoming]
    fault = min(link.fault for link in links)
    return _build_cause(fault, [link for link in links if link.fault is fault], facts)


def names_unknown_host(quote: LogQuote | None) -> bool:
    return quote is not None and any(map(_UNKNOWN_HOST_PATTERN.search, quote.lines))


def could_join(member: Member, facts: Facts, unreached: Collection[str] = ()) -> bool:
    """Return whether enough voters respond for the member to serve, if it reaches all but the `unreached`.

    To join a leader, it must hear from that leader and from a quorum. Its own vote counts only in an election.
    """
    config = facts.view.config
    responding = [other for other in facts.members if is_responding(other)]
    if config is None or any(other.role is ServerMode.LEADER and other.pod.name in unreached for other in responding):
        return False

    serving = [other for other in responding if other.role.is_serving]
    ids = {other.myid for other in serving or responding if other.pod.name not in unreached}
    ids.update(voter.server.myid for voter in facts.view.remote_voters)
    return member.myid is not None and is_quorum(VoterView(config.servers), {myid for myid in ids if myid is not None})


def _is_cut_off(member: Member, links: Sequence[BrokenLink], facts: Facts) -> bool:
    name = member.pod.name
    unreached = {link.target for link in links if link.source == name}
    unreached |= {link.source for link in links if link.target == name}
    return could_join(member, facts) and not could_join(member, facts, unreached)


def _still_applies(link: BrokenLink, source: Member | None, target: Member | None) -> bool:
    if source is None or target is None:
        return False
    if link.fault is LinkFault.UNPUBLISHED and target.pod.ready:
        return False
    return is_looking(source) or is_looking(target)


def _iter_logged_links(responding: Collection[Member], facts: Facts) -> Iterator[BrokenLink]:
    for member in responding:
        quote = facts.get_lookup(member.pod).quote
        if not is_looking(member) or quote is None or quote.is_previous or quote.is_old:
            continue
        match = _UNKNOWN_HOST_PATTERN.search("\n".join(quote.lines))
        if match is None:
            continue

        fault = LinkFault.LOGGED_UNKNOWN_NAME if match["answer"] else LinkFault.LOGGED_LOOKUP_FAILURE
        for peer in responding:
            started_at = peer.pod.get_start_time(facts.get_server_container(peer.pod))
            was_up = started_at is not None and quote.timestamp - started_at > DNS_CACHE_SECONDS
            if peer is not member and was_up and _has_host(peer, match["host"]):
                yield BrokenLink(member.pod.name, peer.pod.name, fault, match["host"])


def _has_host(member: Member, host: str) -> bool:
    """The server list of the looking member may differ from the others', for example by a wrong domain."""
    namespace = member.pod.namespace
    own_hosts = (member.server.host, *member.server.extra_hosts) if member.server is not None else ()
    is_listed = normalize_host(host, namespace) in {normalize_host(own, namespace) for own in own_hosts}
    return is_listed or host_matches_pod(host, member.pod)


def _build_cause(fault: LinkFault, links: Sequence[BrokenLink], facts: Facts) -> Cause:
    ensemble = facts.ensemble
    reason = UNKNOWN_HOST if fault is LinkFault.LOGGED_UNKNOWN_NAME else NAME_NOT_RESOLVED
    command = format_zktui("check", "discovery", "--ensemble", ensemble.name, namespace=ensemble.namespace)
    if fault in (LinkFault.ISOLATED, LinkFault.CUT, LinkFault.REFUSED):
        reason = PEER_UNREACHABLE
        command = format_kubectl("get", "networkpolicies", namespace=ensemble.namespace)

    tested_at = facts.health.investigation.links_tested_at
    evidence = () if tested_at is None or fault in _LOGGED_FAULTS else (f"Tested at {format_time(tested_at)}",)
    return Cause(reason, _describe(fault, links), evidence, _advise(fault), command)


def _describe(fault: LinkFault, links: Sequence[BrokenLink]) -> str:
    source_names = {link.source for link in links}
    target_names = {link.target for link in links}
    sources = _join(source_names)
    targets = _join(target_names)
    addresses = _join(link.address for link in links)
    is_mutual = not source_names.isdisjoint(target_names)
    ends = f"between {_join(source_names | target_names)}" if is_mutual else f"from {sources} to {targets}"
    ports = f"ports {addresses}" if len({link.address for link in links}) > 1 else f"port {addresses}"

    match fault:
        case LinkFault.NO_SERVICE:
            return f"the peers' names do not resolve, because Service {addresses} is missing"
        case LinkFault.ISOLATED:
            return f"{sources} can reach neither DNS nor {'each other' if is_mutual else targets}"
        case LinkFault.NO_DNS_ANSWER:
            return f"{sources} cannot resolve names, because DNS does not answer"
        case LinkFault.CUT:
            return f"the path {ends} is cut ({ports})"
        case LinkFault.UNPUBLISHED:
            return f"{targets} cannot be resolved, because Service {addresses} lists only Ready pods"
        case LinkFault.UNKNOWN_NAME:
            return f"{sources} cannot resolve {addresses}"
        case LinkFault.REFUSED:
            return f"connections {ends} are refused ({ports})"
        case LinkFault.LOGGED_UNKNOWN_NAME | LinkFault.LOGGED_LOOKUP_FAILURE:
            return f"{sources} cannot resolve the name of a running peer"  # The log has each peer's name in turn.


def _advise(fault: LinkFault) -> str:
    match fault:
        case LinkFault.NO_SERVICE:
            return "restore that headless Service."
        case LinkFault.ISOLATED:
            return "check the NetworkPolicies for egress, and the network of the node."
        case LinkFault.NO_DNS_ANSWER:
            return "check the cluster's DNS, and that the NetworkPolicies allow port 53."
        case LinkFault.CUT:
            return "check the NetworkPolicies, the firewalls and the nodes' network."
        case LinkFault.UNPUBLISHED:
            return "publish not-ready addresses in that Service, as zktui check advises."
        case LinkFault.REFUSED:
            return "check the NetworkPolicies and firewalls, and that the port is bound."
        case LinkFault.UNKNOWN_NAME | LinkFault.LOGGED_UNKNOWN_NAME | LinkFault.LOGGED_LOOKUP_FAILURE:
            return "check the names in the server list, their Service and the cluster's DNS."


def _join(names: Iterable[str]) -> str:
    return summarize_names(sort_naturally(set(names)))
