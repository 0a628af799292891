"""Fuzz tests: a damaged kubeconfig is either loaded or rejected, and no error quotes a secret."""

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
YAML_FRAGMENTS = (
    *("&a", "*a", "<<:", "<<", "null", "[]", "{}", "[null]"),
    *("{1: 2}", "{[a]: b}", "?", "-", "|", "0x", "1e999", ".nan"),
    *(f"!!{tag}" for tag in ("int", "float", "bool", "binary", "timestamp", "set", "omap", "null", "str", "map")),
    *('"\\0"', "\t", "\n", "\ufeff", "[" * 220 + "]" * 220, "[" * 3900 + "]" * 3900),
)


@pytest.mark.sweep(keep=1)
@pytest.mark.parametrize("seed", range(3))
def test_mutated_kubeconfig_is_loaded_or_rejected_without_leak(seed, tmp_path):
    rng, file = random.Random(seed), tmp_path / "config"
    servers, errors = [], []
    for _ in range(400):
        tokens = CONFIG.split(" ")
        for _ in range(rng.randint(1, 2)):
            index = rng.randrange(len(tokens))
            tokens[index : index + rng.randint(0, 1)] = [rng.choice(YAML_FRAGMENTS)]
        file.write_text(" ".join(tokens), encoding="utf-8")
        try:
            servers.append(load_context(str(file), None, None).context.server)
        except UsageError as error:
            errors.append(str(error))
    assert "https://127.0.0.1:1" in servers
    assert errors
    assert [text for text in errors if "PLANTED" in text] == []


def test_certificate_is_extracted_next_to_truncated_one():
    intact, other = (KeyPair.create_self_signed("127.0.0.1").certificate.encode() for _ in range(2))
    for index in range(1, len(other) - 1):
        bundle = other[:index] + b"\n" + intact + other[index:]
        assert pem.extract_certificates(bundle) == pem.extract_certificates(intact) != []
