"""A kubeconfig, however damaged, is read or refused, and a refusal quotes no secret."""

import random

import pytest

from zktui.clients.kube.kubeconfig.loader import load_context
from zktui.clients.kube.net import pem
from zktui.demo.certificates import KeyPair
from zktui.util.errors import UsageError

CONFIG = """current-context: here
clusters:
- name: c
  cluster: { server: https://127.0.0.1:1 , tls-server-name: a.b , certificate-authority: ca.pem }
contexts:
- name: here
  context: { cluster: c , user: u }
users:
- name: u
  user:
    token: PLANTED
    as: bob
    as-groups: [ a , b ]
    as-user-extra: { a: [ b ] }
"""
PIECES = (
    *(
        "&a",
        "*a",
        "<<:",
        "<<",
        "null",
        "[]",
        "{}",
        "[null]",
        "{1: 2}",
        "{[a]: b}",
        "?",
        "-",
        "|",
        "0x",
        "1e999",
        ".nan",
    ),
    *(f"!!{tag}" for tag in ("int", "float", "bool", "binary", "timestamp", "set", "omap", "null", "str", "map")),
    *('"\\0"', "\t", "\n", "\ufeff", "[" * 220 + "]" * 220, "[" * 3900 + "]" * 3900),
)


@pytest.mark.parametrize("seed", range(3))
def test_a_kubeconfig_is_read_or_refused(seed, tmp_path):
    rng, file = random.Random(seed), tmp_path / "config"
    servers, refusals = [], []
    for _ in range(400):
        words = CONFIG.split(" ")
        for _ in range(rng.randint(1, 2)):
            at = rng.randrange(len(words))
            words[at : at + rng.randint(0, 1)] = [rng.choice(PIECES)]
        file.write_text(" ".join(words), encoding="utf-8")
        try:
            servers.append(load_context(str(file), None, None).context.server)
        except UsageError as error:
            refusals.append(str(error))
    assert "https://127.0.0.1:1" in servers
    assert refusals
    assert [text for text in refusals if "PLANTED" in text] == []


def test_a_certificate_is_found_beside_one_that_is_cut_anywhere():
    whole, other = (KeyPair.create_self_signed("127.0.0.1").certificate.encode() for _ in range(2))
    for at in range(1, len(other) - 1):
        assert (
            pem.extract_certificates(other[:at] + b"\n" + whole + other[at:]) == pem.extract_certificates(whole) != []
        )
