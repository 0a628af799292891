"""Tests that the demo's temporary certificates pass the strictest checks of OpenSSL and Python."""

import asyncio
import ssl

import pytest

from tests.unit.demo.conftest import create_client_context
from zktui.demo.certificates import CertificateAuthority, KeyPair


def test_self_signed_certificates_are_unique() -> None:
    first, second = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("127.0.0.1")
    assert first.key != second.key
    assert first.certificate != second.certificate


async def perform_handshake(server: KeyPair, client: ssl.SSLContext, host: str) -> None:
    listener = await asyncio.start_server(
        lambda _, writer: writer.close(), "127.0.0.1", 0, ssl=server.create_server_context()
    )
    port = listener.sockets[0].getsockname()[1]
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", port, ssl=client, server_hostname=host)
        writer.close()
        await writer.wait_closed()
    finally:
        listener.close()
        await listener.wait_closed()


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
async def test_strict_client_trusts_self_signed_certificate(host: str) -> None:
    key_pair = KeyPair.create_self_signed("127.0.0.1")
    context = create_client_context(key_pair)
    context.verify_flags |= ssl.VerifyFlags.VERIFY_X509_STRICT
    await perform_handshake(key_pair, context, host)


async def test_wrong_host_name_or_certificate_is_rejected() -> None:
    key_pair, other = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("127.0.0.1")
    with pytest.raises(ssl.SSLCertVerificationError, match="not valid for"):
        await perform_handshake(key_pair, create_client_context(key_pair), "example.com")
    with pytest.raises(ssl.SSLCertVerificationError):
        await perform_handshake(key_pair, create_client_context(other), "127.0.0.1")


async def test_client_trusts_only_matching_certificates_of_its_authority() -> None:
    authority = CertificateAuthority()
    server = authority.issue(["127.0.0.1", "zk-0.zk"])
    client = ssl.create_default_context(cadata=authority.certificate)
    client.verify_flags |= ssl.VerifyFlags.VERIFY_X509_STRICT
    for host in ("127.0.0.1", "zk-0.zk"):
        await perform_handshake(server, client, host)
    with pytest.raises(ssl.SSLCertVerificationError, match="not valid for"):
        await perform_handshake(server, client, "zk-1.zk")
    with pytest.raises(ssl.SSLCertVerificationError):
        await perform_handshake(CertificateAuthority().issue(["127.0.0.1"]), client, "127.0.0.1")


async def test_non_ascii_host_does_not_prevent_certificate_for_other_hosts() -> None:
    authority = CertificateAuthority()
    server = authority.issue(["zk-\u00e4.zk", "127.0.0.1"])
    await perform_handshake(server, ssl.create_default_context(cadata=authority.certificate), "127.0.0.1")
