"""Ways to log in with what kubectl makes of each, as in `kubeconfigs.py`."""

from __future__ import annotations

import json
from typing import Any

from tests.unit.clients.kube.kubeconfigs import AS_TOKEN, CA, NUMBER, TOKEN, Case, swap

V1, V1BETA1 = "client.authentication.k8s.io/v1", "client.authentication.k8s.io/v1beta1"
FILE_TOKEN = "PLANTED-in-a-file"


def plugin(status: Any = "", version: str = V1, before: str = "") -> dict[str, str]:
    """An executable `plugin` that answers with this status."""
    answer = {"apiVersion": version, "kind": "ExecCredential", "status": status or {"token": "PLANTED-plugged"}}
    return prints(json.dumps(answer), before)


def prints(text: str, before: str = "") -> dict[str, str]:
    return {"plugin": f"#!/bin/sh\n{before}\ncat <<'END'\n{text}\nEND\n"}


def asks(more: str = "", command: str = "./plugin", version: str = V1, mode: str = "interactiveMode: Never,") -> str:
    return f"exec: {{command: {command}, apiVersion: {version}, {mode} {more}}}"


PLUGGED = "Bearer PLANTED-plugged"
ANSWER = json.dumps({"apiVersion": V1, "kind": "ExecCredential", "status": {"token": "PLANTED-plugged"}})
OIDC = "idp-issuer-url: $SERVER, client-id: k, client-secret: PLANTED-client"

LOGINS: dict[str, Case] = {
    "nothing": Case(user="{}", kubectl="EOF", zktui="user u, which has nothing to log in with"),
    "no such user": Case(
        change=swap("user: u}", "user: gone}"), kubectl="EOF", zktui="user gone, which the kubeconfig does"
    ),
    "number as token": Case(user="{token: 123456}", kubectl=NUMBER, zktui="token of user u is a number.*in quotes"),
    "line break behind a token": Case(
        user='{token: "PLANTED\\n"}',
        kubectl="invalid header field value",
        zktui="token of user u in /.*config has a line break",
    ),
    "token of two lines": Case(
        user='{token: "PLANTED\\nPLANTED"}',
        kubectl="invalid header field",
        zktui="token of user u in /.*config has a line break",
    ),
    "token file": Case(user="{tokenFile: token}", works=f"Bearer {FILE_TOKEN}"),
    "token file before a token": Case(user=f"{{token: {TOKEN}, tokenFile: token}}", works=f"Bearer {FILE_TOKEN}"),
    "token beside a file that is not there": Case(user=f"{{token: {TOKEN}, tokenFile: gone}}", works=AS_TOKEN),
    "token file not there": Case(
        user="{tokenFile: gone}", kubectl="no such file", zktui="token file .*gone can't be read"
    ),
    "empty token file": Case(
        user="{tokenFile: void}", files={"void": "\n"}, kubectl="", zktui="token file .*void is empty"
    ),
    "password with umlauts": Case(
        user="{username: jürgen, password: PLANTED-straße}", works="Basic asO8cmdlbjpQTEFOVEVELXN0cmHDn2U="
    ),
    "name without a password": Case(user="{username: bob}", works="Basic Ym9iOg=="),
    "password and token": Case(
        user=f"{{username: bob, password: PLANTED, token: {TOKEN}}}",
        kubectl="only one is allowed",
        zktui="both a token and a password",
    ),
    "certificate": Case(user="{client-certificate-data: $CERT, client-key-data: $KEY}", works="certificate of alice"),
    "certificate in files": Case(
        user="{client-certificate: cert.pem, client-key: key.pem}", works="certificate of alice"
    ),
    "certificate and token": Case(
        user=f"{{client-certificate: cert.pem, client-key-data: $KEY, token: {TOKEN}}}",
        works=f"{AS_TOKEN}, certificate of alice",
    ),
    "certificate without a key": Case(
        user="{client-certificate-data: $CERT}", kubectl="client-key must be specified", zktui="without a client-key"
    ),
    "certificate twice": Case(
        user="{client-certificate-data: $CERT, client-certificate: cert.pem, client-key: key.pem}",
        kubectl="client-cert are both specified",
        zktui="client-certificate and client-certificate-data",
    ),
    "key twice": Case(
        user="{client-certificate-data: $CERT, client-key: key.pem, client-key-data: $KEY}",
        kubectl="client-key are both specified",
        zktui="both client-key and client-key-data",
    ),
    "key of somebody else": Case(
        user="{client-certificate-data: $CERT, client-key-data: $OTHER}",
        kubectl="private key does not match public key",
        zktui="of user u in /.*config can't be used: they do not belong together",
    ),
    "key that is none": Case(
        user="{client-certificate-data: $CERT, client-key-data: UExBTlRFRA==}",
        kubectl="failed to find any PEM data",
        zktui="of user u in /.*config can't be used: one of them is not PEM",
    ),
    "certificate not there": Case(
        user="{client-certificate: gone.pem, client-key: key.pem}",
        kubectl="no such file",
        zktui=r"client-certificate of user u in /.*config is not there: .*/gone\.pem",
    ),
    "as somebody, with all that belongs to it": Case(
        user=f"{{token: {TOKEN}, as: jürgen, as-uid: '7', as-groups: [a, b], as-user-extra: {{a/b: [c, d], 5%: [e]}}}}",
        works=f"{AS_TOKEN}, Impersonate-Extra-5%25: e, Impersonate-Extra-A%2fb: c, Impersonate-Extra-A%2fb: d, "
        "Impersonate-Group: a, Impersonate-Group: b, Impersonate-Uid: 7, Impersonate-User: jürgen",
    ),
    "groups of nobody": Case(
        user=f"{{token: {TOKEN}, as-groups: [a]}}",
        kubectl="without impersonating a user",
        zktui="as-user-extra without `as`",
    ),
    "gcp": Case(
        user="{auth-provider: {name: gcp, config: {access-token: PLANTED}}}",
        kubectl="gke-gcloud-auth-plugin",
        zktui="gke-gcloud-auth-plugin",
    ),
    "azure beside a token": Case(
        user=f"{{token: {TOKEN}, auth-provider: {{name: azure}}}}", kubectl="kubelogin", zktui="kubelogin"
    ),
    "oidc": Case(user=f"{{auth-provider: {{name: oidc, config: {{{OIDC}, id-token: $JWT}}}}}}", works="Bearer $JWT"),
    "token before oidc": Case(
        user=f"{{token: {TOKEN}, auth-provider: {{name: oidc, config: {{{OIDC}, id-token: $JWT}}}}}}", works=AS_TOKEN
    ),
    "oidc without an issuer": Case(
        user="{auth-provider: {name: oidc, config: {client-secret: PLANTED}}}",
        kubectl="Must provide idp-issuer-url",
        zktui="has no idp-issuer-url",
    ),
    "oidc without any token": Case(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC}}}}}}}",
        kubectl="cannot refresh without refresh-token",
        zktui="id-token of user u in /.*config is missing, and there is no refresh-token",
    ),
    "oidc with a token that is none": Case(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC}, id-token: PLANTED}}}}}}",
        kubectl="not a valid JWT",
        zktui="id-token of user u in /.*config is no JSON Web Token",
    ),
    "oidc renewed at its issuer": Case(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC}, refresh-token: PLANTED-r, {'idp-'}{CA}}}}}}}",
        works="Bearer $JWT",
    ),
    "oidc with an issuer that is no URL": Case(
        user="{auth-provider: {name: oidc, config: {idp-issuer-url: here, client-id: k, refresh-token: PLANTED}}}",
        kubectl="unsupported protocol scheme",
        zktui="its issuer's address is no URL",
    ),
    "oidc with an issuer that nobody vouches for": Case(
        user=f"{{auth-provider: {{name: oidc, config: {{{OIDC}, refresh-token: PLANTED-r}}}}}}",
        kubectl="unknown authority",
        zktui=r"could not be renewed: 127\.0\.0\.1:\d+ shows a certificate that can't be trusted",
    ),
    **{
        f"oidc with the issuer {url}": Case(
            user=f"{{auth-provider: {{name: oidc, config: {{idp-issuer-url: '{url}', client-id: k, "
            "refresh-token: PLANTED}}}",
            zktui="its issuer's address is no URL",
        )
        for url in ("https://[", "https://127.0.0.1:port")
    },
    "tab behind a token": Case(user='{token: "PLANTED\\t"}', works="Bearer PLANTED"),
    "token file with a BOM": Case(
        user="{tokenFile: saved}",
        files={"saved": "\ufeffPLANTED-by-notepad\r\n"},
        works="Bearer \ufeffPLANTED-by-notepad",
    ),
    "token file and a stray password": Case(user="{tokenFile: token, password: PLANTED}", works=f"Bearer {FILE_TOKEN}"),
    "token file and a username": Case(
        user="{tokenFile: token, username: bob}", kubectl="but not both", zktui="both a tokenFile and a username"
    ),
    "certificate with a damaged one behind it": Case(
        user="{client-certificate: chain, client-key: key.pem}",
        files={"chain": "$ALICE-----BEGIN CERTIFICATE-----\nMIIB"},
        works="certificate of alice",
    ),
    "empty certificate file": Case(
        user="{client-certificate: void, client-key: key.pem}",
        files={"void": ""},
        kubectl="failed to find any PEM data",
        zktui="client-certificate of user u in /.*config is empty",
    ),
    "null character in a path": Case(
        user='{client-certificate: "certs\\0.pem", client-key: key.pem}',
        kubectl="invalid argument",
        zktui="null character",
    ),
}

PLUGINS: dict[str, Case] = {
    **{
        f"answer {name}": Case(user=f"{{{asks()}}}", files=prints(text), works=PLUGGED)
        for name, text in {
            "in YAML": f"apiVersion: {V1}\nkind: ExecCredential\nstatus:\n  token: PLANTED-plugged",
            "with a BOM": f"\ufeff{ANSWER}",
            "below a comment": f"# logged in\n{ANSWER}",
            "without a kind": ANSWER.replace('"kind"', '"sort"'),
            "with Go's field names": ANSWER.replace("kind", "Kind").replace("apiVersion", "APIVersion"),
        }.items()
    },
    "answer in Latin-1": Case(
        user=f"{{{asks()}}}",
        files={"plugin": f"#!/bin/sh\nprintf '{ANSWER}'".replace("plugged", "plugged\\344")},
        works=f"{PLUGGED}\ufffd",
    ),
    **{
        f"expiry {moment!r}": Case(
            user=f"{{{asks()}}}",
            files=plugin({"token": "PLANTED", "expirationTimestamp": moment}),
            kubectl="parsing time",
            zktui="no time by RFC 3339",
        )
        for moment in ("", "2099-01-01", "2099-01-01T00:00:00", "2099-01-01 00:00:00Z")
    },
    "null among its arguments": Case(
        user=f"{{{asks('args: [null, b]')}}}", files=plugin(before='[ "$2" = b ] || exit 1'), works=PLUGGED
    ),
    "= in a variable's name": Case(
        user="{" + asks("env: [{name: A=B, value: c}]") + "}",
        files=plugin(before='[ "$A" = B=c ] || exit 1'),
        works=PLUGGED,
    ),
    "v1": Case(user=f"{{{asks()}}}", files=plugin(), works=PLUGGED),
    "v1beta1 without a mode": Case(
        user=f"{{{asks(version=V1BETA1, mode='')}}}", files=plugin(version=V1BETA1), works=PLUGGED
    ),
    "v1 without a mode": Case(
        user=f"{{{asks(mode='')}}}",
        files=plugin(),
        kubectl="interactiveMode must be specified",
        zktui="an interactiveMode:",
    ),
    "no version": Case(
        user="{exec: {command: ./plugin}}",
        files=plugin(),
        kubectl="apiVersion must be specified",
        zktui="the apiVersion",
    ),
    "v1alpha1": Case(
        user=f"{{{asks(version='client.authentication.k8s.io/v1alpha1')}}}",
        files=plugin(),
        kubectl="invalid apiVersion",
        zktui="needs the apiVersion",
    ),
    "no command": Case(
        user=f"{{exec: {{apiVersion: {V1}}}}}",
        kubectl="command must be specified",
        zktui="user u in .* names no command",
    ),
    "not there": Case(
        user=f"{{{asks('installHint: PLEASE get it', command='./gone')}}}",
        kubectl="no such file",
        zktui="plugin .*/gone can't be run: No such file or directory. PLEASE get it",
    ),
    "not in $PATH": Case(
        user=f"{{{asks(command='zktui-has-no-such-plugin')}}}",
        kubectl="executable zktui-has-no-such-plugin not found",
        zktui=r"can't be run: it is not in \$PATH",
    ),
    "after a token": Case(user=f"{{token: {TOKEN}, {asks()}}}", files=plugin(before="exit 1"), works=AS_TOKEN),
    "after a password": Case(
        user=f"{{username: bob, {asks()}}}", files=plugin(before="exit 1"), works="Basic Ym9iOg=="
    ),
    "after a certificate": Case(
        user=f"{{client-certificate: cert.pem, client-key: key.pem, {asks()}}}",
        files=plugin(before="exit 1"),
        works="certificate of alice",
    ),
    "beside an auth-provider": Case(
        user=f"{{auth-provider: {{name: oidc}}, {asks()}}}",
        files=plugin(),
        kubectl="in combination with an exec plugin",
        zktui="both exec and auth-provider",
    ),
    "fails": Case(
        user=f"{{{asks()}}}",
        files=plugin(before="echo PLANTED; echo please log in >&2; exit 3"),
        kubectl="failed with exit code 3",
        zktui="plugin .*/plugin failed with exit code 3: please log in",
    ),
    "answers something else": Case(
        user=f"{{{asks()}}}",
        files={"plugin": "#!/bin/sh\necho PLANTED"},
        kubectl="decoding stdout",
        zktui="did not answer with an ExecCredential",
    ),
    "answers in another version": Case(
        user=f"{{{asks()}}}",
        files=plugin(version=V1BETA1),
        kubectl="plugin returned version",
        zktui=f"ExecCredential of {V1}",
    ),
    "answers with a certificate": Case(
        user=f"{{{asks()}}}",
        files=plugin({"clientCertificateData": "$PEMCERT", "clientKeyData": "$PEMKEY"}),
        works="certificate of alice",
    ),
    "answers with half a certificate": Case(
        user=f"{{{asks()}}}",
        files=plugin({"clientKeyData": "PLANTED"}),
        kubectl="only certificate or key",
        zktui="a certificate or a key alone",
    ),
    "answers with nothing": Case(
        user=f"{{{asks()}}}",
        files=plugin({"token": ""}),
        kubectl="didn't return a token",
        zktui="answered without a token",
    ),
    "leaves somebody behind": Case(user=f"{{{asks()}}}", files=plugin(before="sleep 2 >/dev/null &"), works=PLUGGED),
    "gets its variables": Case(
        user=f"{{{asks('env: [{name: A, value: b}, {name: C}]')}}}",
        files=plugin(before='[ "$A-$C-" = b-- ] || exit 9'),
        works=PLUGGED,
    ),
    "has to ask, without a terminal": Case(
        user=f"{{{asks(mode='interactiveMode: Always,')}}}",
        files=plugin(),
        kubectl="standard input is not a terminal",
        zktui="has to ask you, and there is no terminal",
    ),
}
