"""SASL with DIGEST-MD5 (RFC 2831), as ZooKeeper's JAAS login module takes it. The password itself is not sent."""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets

_URI = "zookeeper/zk-sasl-md5"
"""ZooKeeper's own constant, whatever the server is called."""
_FIELD = re.compile(r'([a-zA-Z-]+)=(?:"((?:[^"\\]|\\.)*)"|([^,\s]+))')


class Impostor(Exception):
    """The server did not prove that it knows the password, or does not speak DIGEST-MD5."""


class DigestMd5:
    """One exchange: give each of the server's tokens to `answer`, the first being empty, until that returns None."""

    def __init__(self, user: str, password: str) -> None:
        self._user = user
        self._password = password
        self._expected = ""

    def answer(self, token: bytes) -> bytes | None:
        """What to send next. Raises Impostor."""
        told = fields(token)
        if self._expected:
            if not hmac.compare_digest(told.get("rspauth", ""), self._expected):
                raise Impostor("the server did not prove that it knows the password")
            return None
        if "nonce" not in told or told.get("algorithm") != "md5-sess":
            raise Impostor("the server does not speak DIGEST-MD5")
        return self._response(told["nonce"], told.get("realm", ""), secrets.token_hex(16))

    def _response(self, nonce: str, realm: str, own: str) -> bytes:
        known = _md5(_raw(self._user) + b":" + _raw(realm) + b":" + _raw(self._password))
        key = _md5(known + f":{nonce}:{own}".encode()).hex()

        def proof(method: str) -> str:
            target = _md5(f"{method}:{_URI}".encode()).hex()
            return _md5(f"{key}:{nonce}:00000001:{own}:auth:{target}".encode()).hex()

        self._expected = proof("")
        user, where = _quoted(self._user), _quoted(realm)
        return (
            f'charset=utf-8,username="{user}",realm="{where}",nonce="{_quoted(nonce)}",nc=00000001,cnonce="{own}",'
            f'digest-uri="{_URI}",maxbuf=65536,response={proof("AUTHENTICATE")},qop=auth'
        ).encode()


def fields(token: bytes) -> dict[str, str]:
    found = _FIELD.findall(token.decode("utf-8", "replace"))
    return {name.lower(): re.sub(r"\\(.)", r"\1", quoted) or plain for name, quoted, plain in found}


def _quoted(value: str) -> str:
    return value.replace("\\", "\\\\").replace('"', '\\"')


def _raw(value: str) -> bytes:
    """The RFC wants ISO 8859-1 wherever that can write it."""
    try:
        return value.encode("latin-1")
    except UnicodeEncodeError:
        return value.encode()


def _md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).digest()
