"""The throw-away certificate: what OpenSSL and Python's strictest checks say of it."""

from __future__ import annotations

import asyncio
import ssl

import pytest

from tests.unit.demo.conftest import create_client_context
from zktui.demo.certificates import CertificateAuthority, KeyPair


def test_every_certificate_is_another() -> None:
    one, two = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("127.0.0.1")
    assert one.key != two.key
    assert one.certificate != two.certificate


async def handshake(server: KeyPair, client: ssl.SSLContext, host: str) -> None:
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
async def test_a_strict_client_trusts_it(host: str) -> None:
    made = KeyPair.create_self_signed("127.0.0.1")
    context = create_client_context(made)
    context.verify_flags |= ssl.VerifyFlags.VERIFY_X509_STRICT
    await handshake(made, context, host)


async def test_another_name_or_another_certificate_is_refused() -> None:
    made, other = KeyPair.create_self_signed("127.0.0.1"), KeyPair.create_self_signed("127.0.0.1")
    with pytest.raises(ssl.SSLCertVerificationError, match="not valid for"):
        await handshake(made, create_client_context(made), "example.com")
    with pytest.raises(ssl.SSLCertVerificationError):
        await handshake(made, create_client_context(other), "127.0.0.1")


async def test_clients_and_servers_of_one_authority_know_each_other() -> None:
    authority = CertificateAuthority()
    server = authority.issue(["127.0.0.1", "zk-0.zk"])
    client = ssl.create_default_context(cadata=authority.certificate)
    client.verify_flags |= ssl.VerifyFlags.VERIFY_X509_STRICT
    for host in ("127.0.0.1", "zk-0.zk"):
        await handshake(server, client, host)
    with pytest.raises(ssl.SSLCertVerificationError, match="not valid for"):
        await handshake(server, client, "zk-1.zk")
    with pytest.raises(ssl.SSLCertVerificationError):
        await handshake(CertificateAuthority().issue(["127.0.0.1"]), client, "127.0.0.1")


async def test_a_non_ascii_host_does_not_prevent_a_certificate_for_the_others() -> None:
    authority = CertificateAuthority()
    server = authority.issue(["zk-\u00e4.zk", "127.0.0.1"])
    await handshake(server, ssl.create_default_context(cadata=authority.certificate), "127.0.0.1")
