"""Generated names and pod ordinals."""

import re
import secrets

SUFFIX_LENGTH = 5
NAME_ALPHABET = "bcdfghjklmnpqrstvwxz2456789"
"""The characters of generated names. As in Kubernetes, there are no vowels, so that no words can form."""


def generate_suffix() -> str:
    """Return a random suffix for a generated name."""
    return "".join(secrets.choice(NAME_ALPHABET) for _ in range(SUFFIX_LENGTH))


def parse_ordinal(set_name: str, pod_name: str) -> int:
    """Return the ordinal in a pod's name, or -1 if the name does not belong to this StatefulSet."""
    match = re.fullmatch(rf"{re.escape(set_name)}-(\d+)", pod_name)
    return int(match[1]) if match else -1
