"""Which lines tell of no more than that a server was asked, by probes and by zktui itself."""

from __future__ import annotations

import re

from zktui.core.ours import is_ours, may_be_ours

_NO_SESSION = "(no session established for client)"
_SAID_NOTHING = "Unable to read additional data from client, "
"""With session 0x0 a connection that ends without a word: a probe of the port, or one dialled and not needed."""
_NO_ID = re.compile(r", session = 0x0\b")
_SESSION = re.compile(r"ession(?:id)?(?::| =)? 0x([0-9a-f]+)")


def is_poll(text: str) -> bool:
    """Whether a server only says that it was asked a four-letter word, or tells of a session of this program's own.

    Readiness probes and whoever watches an ensemble, zktui too, cause such lines every second (NettyServerCnxn and
    NIOServerCnxn, "Processing srvr command from /10.2.0.7:51788"). ZooKeeper 3.4 logs two more for each question, of
    its connection's begin and end; where a client connects, the line of its session names the same address.
    """
    if " command from /" in text:
        return "Processing " in text
    if " socket connection f" in text:
        return "Accepted socket connection from /" in text or _NO_SESSION in text or _of_no_client(text)
    return _of_no_client(text)


def _of_no_client(text: str) -> bool:
    """About a session of ours, or a connection that said nothing. The slow expressions are tried last."""
    rest = text.partition(" 0x")[2]
    if not (rest and (rest[0] == "0" or " 0x" in rest or may_be_ours(rest))):
        return False
    if (at := text.find(_SAID_NOTHING)) >= 0 and _NO_ID.search(text, at) is not None:
        return True
    found = _SESSION.search(text)
    return found is not None and is_ours(int(found[1], 16))
