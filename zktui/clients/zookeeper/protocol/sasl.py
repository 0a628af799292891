"""SASL with DIGEST-MD5 (RFC 2831), as ZooKeeper's JAAS login module expects it. The password itself is not sent."""

import hashlib
import hmac
import re
import secrets

_DIGEST_URI = "zookeeper/zk-sasl-md5"
"""A constant in ZooKeeper, independent of the server's name."""
_FIELD_PATTERN = re.compile(r'([a-zA-Z-]+)=(?:"((?:[^"\\]|\\.)*)"|([^,\s]+))')


class SaslError(Exception):
    """The server did not prove that it has the password, or does not offer DIGEST-MD5."""


class DigestMd5:
    """One SASL exchange. Send an empty token first, then pass each server token to `respond` until it returns None."""

    def __init__(self, user: str, password: str) -> None:
        self._user = user
        self._password = password
        self._expected_rspauth = ""

    def respond(self, token: bytes) -> bytes | None:
        """Return the next token to send, or None when the exchange is complete. Raises `SaslError`."""
        challenge = parse_fields(token)
        if self._expected_rspauth:
            if not hmac.compare_digest(challenge.get("rspauth", ""), self._expected_rspauth):
                raise SaslError("the server failed SASL mutual authentication")
            return None
        if "nonce" not in challenge or challenge.get("algorithm") != "md5-sess":
            raise SaslError("the server does not support DIGEST-MD5")
        return self._build_response(challenge["nonce"], challenge.get("realm", ""), secrets.token_hex(16))

    def _build_response(self, nonce: str, realm: str, cnonce: str) -> bytes:
        secret = _md5(b":".join(map(_encode_credential, (self._user, realm, self._password))))
        key = _md5(secret + f":{nonce}:{cnonce}".encode()).hex()

        def compute_digest(method: str) -> str:
            target = _md5(f"{method}:{_DIGEST_URI}".encode()).hex()
            return _md5(f"{key}:{nonce}:00000001:{cnonce}:auth:{target}".encode()).hex()

        self._expected_rspauth = compute_digest("")
        user = _escape(self._user)
        escaped_realm = _escape(realm)
        return (
            f'charset=utf-8,username="{user}",realm="{escaped_realm}",nonce="{_escape(nonce)}",'
            f'nc=00000001,cnonce="{cnonce}",'
            f'digest-uri="{_DIGEST_URI}",maxbuf=65536,response={compute_digest("AUTHENTICATE")},qop=auth'
        ).encode()


def parse_fields(token: bytes) -> dict[str, str]:
    matches = _FIELD_PATTERN.findall(token.decode("utf-8", "replace"))
    return {name.lower(): re.sub(r"\\(.)", r"\1", quoted) or plain for name, quoted, plain in matches}


def _escape(value: str) -> str:
    return value.replace("\\", "\\\\").replace('"', '\\"')


def _encode_credential(value: str) -> bytes:
    """Encode as ISO 8859-1 if possible, as the RFC requires, and otherwise as UTF-8."""
    try:
        return value.encode("latin-1")
    except UnicodeEncodeError:
        return value.encode()


def _md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).digest()
