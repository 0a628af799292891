"""Well-known errors, as ZooKeeper 3.4 to 3.9 word them, with advice. It accompanies a quote, and never replaces it."""

import re

from msgspec import Struct

from zktui.util.text import lower_first, to_sentence


class KnownError(Struct, frozen=True, kw_only=True):
    pattern: str
    reason: str
    """One stable word, which appears in JSON."""
    fault: str
    """What the error means, as a phrase that suits one member or several."""
    advice: str
    """What to do, without a final period. Its first word is no name."""
    is_fatal: bool = True
    """False if a server that logs it stays up, so that it can only explain a member that finds no leader."""

    @property
    def next_step(self) -> str:
        return to_sentence(lower_first(self.advice))


_CHECK_MYID = "whether the volume has another member's myid, for example after a restore"
_KNOWN_ERRORS = (
    KnownError(
        pattern=r"No space left on device|Disk quota exceeded",
        reason="VolumeFull",
        fault="the volume is full",
        advice="Enlarge the volume, or free space on it",
    ),
    KnownError(
        pattern=r"OutOfMemoryError: (?:Java heap space|GC overhead)",
        reason="OutOfHeap",
        fault="out of Java heap",
        advice="Raise the heap size, and the memory limit with it",
    ),
    KnownError(
        pattern=r"(?:Unable to create|Cannot write to) (?:data|snap) directory"
        r"|version-2/\S+ \((?:Permission denied|Read-only file system)\)",
        reason="DataNotWritable",
        fault="the data directory is not writable",
        advice="Compare the volume's owner with runAsUser and fsGroup, and check that it is neither full nor read-only",
    ),
    KnownError(
        pattern=r"IOException: CRC check failed",
        reason="CorruptLog",
        fault="a transaction log is corrupt",
        advice="Copy the data directory before you change anything in it",
    ),
    KnownError(
        pattern=r"No snapshot found, but there are log entries",
        reason="NoSnapshot",
        fault="there are transaction logs, but no snapshot",
        advice="After an upgrade from ZooKeeper 3.4, start once with -Dzookeeper.snapshot.trust.empty=true. "
        "Otherwise the snapshots are lost: do not use that flag",
    ),
    KnownError(
        pattern=r"Log directory has snapshot files|Snapshot directory has log files",
        reason="MixedDataDirectories",
        fault="snapshots and transaction logs are in each other's directory",
        advice="Check whether dataDir and dataLogDir are swapped, or used to be the same directory",
    ),
    KnownError(
        pattern=r"The current epoch, \S+ is older than the last zxid"
        r"|The accepted epoch, \S+ is less than the current epoch",
        reason="EpochMismatch",
        fault="the epoch files do not match the data",
        advice="Copy the data directory before you change anything in it",
    ),
    KnownError(
        pattern=r"My id \d+ not in|No QuorumServer correspo\w+ to myid",
        reason="UnlistedMyid",
        fault="the myid matches no server.N line",
        advice=f"Check the list of servers, and {_CHECK_MYID}",
    ),
    KnownError(
        pattern=r"BindException: Cannot assign requested address",
        reason="ForeignAddress",
        fault="the address to listen on is not the pod's own",
        advice=f"If that address comes from a server.N line, check {_CHECK_MYID}",
    ),
    KnownError(
        pattern=r"myid file is missing",
        reason="MissingMyid",
        fault="the myid file is missing",
        advice="Check that the start script writes myid into dataDir",
    ),
    KnownError(
        pattern=r"Certificate(?:Expired|NotYetValid)Exception|fatal alert: certificate_expired",
        reason="InvalidCertificate",
        fault="a certificate has expired, or is not valid yet",
        advice="Check the validity periods of the certificates",
        is_fatal=False,
    ),
    KnownError(
        pattern=r"Failed to authenticate using SASL|Authentication failed against server",
        reason="PeerAuthenticationFailed",
        fault="SASL authentication between the members fails",
        advice="Check that its JAAS file has the credentials of the running members",
        is_fatal=False,
    ),
)


def find_known_error(text: str) -> KnownError | None:
    return next((error for error in _KNOWN_ERRORS if re.search(error.pattern, text)), None)


def find_advice(text: str) -> str:
    """Return the advice for a quoted text, without a final period, or ""."""
    error = find_known_error(text)
    return error.advice if error is not None else ""
