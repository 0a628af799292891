"""The cluster's certificate authority, certificates and kubeconfigs, generated with openssl."""

import base64
import json
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

VALIDITY_DAYS = "30"
CONTEXT_NAME = "zktui-e2e"


@dataclass(frozen=True)
class KeyPair:
    """The paths of a certificate and its private key."""

    certificate: Path
    key: Path


class CertificateAuthority:
    """The certificate authority of one cluster. Its files are in `folder`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        folder.mkdir(mode=0o700, exist_ok=True)
        self.root = KeyPair(folder / "ca.crt", folder / "ca.key")
        _run_openssl(
            *("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", VALIDITY_DAYS),
            *("-subj", "/CN=zktui-e2e", "-keyout", str(self.root.key), "-out", str(self.root.certificate)),
        )

    def issue(self, name: str, user: str, groups: Iterable[str] = (), addresses: Iterable[str] = ()) -> KeyPair:
        """Issue a client certificate that is also valid as a server certificate for `addresses`.

        Kubernetes reads `user` from the CN and `groups` from the O fields.
        """
        pair = KeyPair(self.folder / f"{name}.crt", self.folder / f"{name}.key")
        request, extensions = self.folder / f"{name}.csr", self.folder / f"{name}.ext"
        subject = "".join(f"/O={group}" for group in groups) + f"/CN={user}"
        _run_openssl(
            *("req", "-new", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
            *("-subj", subject, "-keyout", str(pair.key), "-out", str(request)),
        )
        lines = ["keyUsage=digitalSignature", "extendedKeyUsage=clientAuth,serverAuth"]
        if names := [f"{'IP' if address[0].isdigit() else 'DNS'}:{address}" for address in addresses]:
            lines.append(f"subjectAltName={','.join(names)}")
        extensions.write_text("\n".join(lines))
        _run_openssl(
            *("x509", "-req", "-in", str(request), "-CA", str(self.root.certificate), "-CAkey", str(self.root.key)),
            *("-CAcreateserial", "-days", VALIDITY_DAYS, "-extfile", str(extensions), "-out", str(pair.certificate)),
        )
        return pair

    def create_signing_key(self) -> tuple[Path, Path]:
        """Generate the key that signs ServiceAccount tokens, and return the private and public key paths."""
        private, public = self.folder / "sa.key", self.folder / "sa.pub"
        _run_openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", str(private))
        _run_openssl("pkey", "-in", str(private), "-pubout", "-out", str(public))
        return private, public

    def write_kubeconfig(self, path: Path, server: str, user: KeyPair) -> Path:
        """Write a self-contained kubeconfig for the user. It is JSON, which is valid YAML."""
        cluster = {"server": server, "certificate-authority-data": _read_base64(self.root.certificate)}
        document = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": CONTEXT_NAME,
            "clusters": [{"name": CONTEXT_NAME, "cluster": cluster}],
            "users": [
                {
                    "name": CONTEXT_NAME,
                    "user": {
                        "client-certificate-data": _read_base64(user.certificate),
                        "client-key-data": _read_base64(user.key),
                    },
                }
            ],
            "contexts": [
                {
                    "name": CONTEXT_NAME,
                    "context": {"cluster": CONTEXT_NAME, "user": CONTEXT_NAME, "namespace": "default"},
                }
            ],
        }
        path.touch(mode=0o600)
        path.write_text(json.dumps(document, indent=1))
        return path


def _read_base64(path: Path) -> str:
    return base64.b64encode(path.read_bytes()).decode()


def _run_openssl(*arguments: str) -> None:
    subprocess.run(["openssl", *arguments], stdin=subprocess.DEVNULL, capture_output=True, check=True)
