"""Logins by the auth-provider `oidc`: an ID token of the kubeconfig, renewed at its issuer and written back.

Written here since the official Python client fetches an issuer's page without knowing whose it is, and its errors have
the client's secret in them. kubectl has removed all other providers.
"""

from __future__ import annotations

import base64
import json
import os
import time
from collections.abc import Generator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast
from urllib.parse import quote_plus, urlencode, urlsplit

from zktui.clients.kube.kubeconfig.loader import Chosen
from zktui.clients.kube.kubeconfig.schema import AuthProvider
from zktui.clients.kube.net.hostname import is_host
from zktui.util.errors import CredentialsRejectedError, UsageError
from zktui.util.redact import register_secrets

if TYPE_CHECKING:
    import urllib3

LEEWAY = 10.0
"""Seconds before its end at which a token counts as expired, as for kubectl."""
ANSWER = 10.0
"""Seconds that an issuer has for each answer."""
_GONE = {
    "gcp": "Use gke-gcloud-auth-plugin: `gcloud container clusters get-credentials` writes it into the kubeconfig.",
    "azure": "Use kubelogin: `kubelogin convert-kubeconfig` writes it into the kubeconfig.",
}
_LOG_IN = "Log in again with the tool that it belongs to."


def check(provider: AuthProvider, who: str) -> None:
    """Raises UsageError for one that kubectl does not take, be it needed or not."""
    if provider.name != "oidc":
        why = f"The auth-provider {provider.name or '(none)'} of {who} is not known to kubectl."
        raise UsageError(why, _GONE.get(provider.name, "Use an exec plugin in its place."))
    for name in ("idp-issuer-url", "client-id"):
        if not provider.config.get(name):
            raise UsageError(f"The auth-provider oidc of {who} has no {name}.", "Correct the kubeconfig.")


def login(chosen: Chosen, provider: AuthProvider, early: float) -> tuple[str, float]:
    """An ID token and when it expires. One with less than `early` seconds left is renewed if that can be done.

    Raises UsageError or CredentialsRefused.
    """
    config, who = provider.config, chosen.user_entry
    register_secrets(*(config.get(name, "") for name in ("id-token", "refresh-token", "client-secret")))
    token = config.get("id-token", "")
    expires_at = _expiry(token, who) if token else 0.0
    if expires_at - time.time() > max(early, LEEWAY):
        return token, expires_at
    try:
        if not config.get("refresh-token"):
            why = f"The id-token of {who} {'has expired' if token else 'is missing'}, and there is no refresh-token."
            raise CredentialsRejectedError(why, _LOG_IN)
        renewed = _renewed(config, who)
    except (CredentialsRejectedError, UsageError):
        if expires_at - time.time() > LEEWAY:
            return token, expires_at
        raise
    register_secrets(*renewed.values())
    if chosen.file is not None:
        # One that has changed since, or can't be written: this session goes on with what it has.
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError):
            _keep(chosen.file, chosen.place.user, renewed)
    return renewed["id-token"], _expiry(renewed["id-token"], who)


def _expiry(token: str, who: str) -> float:
    """What the token itself says; that it is genuine is for the API server to find out."""
    try:
        _, claims, _ = token.split(".")
        return float(json.loads(base64.urlsafe_b64decode(claims + "=" * (-len(claims) % 4)))["exp"])
    except (ValueError, KeyError, TypeError, OverflowError):
        raise CredentialsRejectedError(f"The id-token of {who} is no JSON Web Token with an end.", _LOG_IN) from None


def _renewed(config: Mapping[str, str], who: str) -> dict[str, str]:
    """The fields of the kubeconfig that are new."""
    issuer = config["idp-issuer-url"]
    page = _ask(config, who, "GET", issuer.removesuffix("/") + "/.well-known/openid-configuration")
    endpoint = page.get("token_endpoint")
    if not isinstance(endpoint, str) or not endpoint:
        raise _refused(who, issuer, "names no token_endpoint")
    client, secret = config["client-id"], config.get("client-secret", "")
    wanted = {"grant_type": "refresh_token", "refresh_token": config["refresh-token"]}
    pair = base64.b64encode(f"{quote_plus(client)}:{quote_plus(secret)}".encode()).decode()
    try:
        # Like kubectl: some issuers take the client's secret in a header alone, others in the form alone.
        answer = _ask(config, who, "POST", endpoint, wanted, {"Authorization": f"Basic {pair}"})
    except CredentialsRejectedError:
        own = {"client_id": client, **({"client_secret": secret} if secret else {})}
        answer = _ask(config, who, "POST", endpoint, {**wanted, **own})
    token, refresh = answer.get("id_token"), answer.get("refresh_token")
    if not isinstance(token, str) or not token:
        raise _refused(who, endpoint, "sent no id_token: was the scope openid asked for at login?")
    return {"id-token": token, **({"refresh-token": refresh} if isinstance(refresh, str) and refresh else {})}


def _ask(
    config: Mapping[str, str],
    who: str,
    method: str,
    url: str,
    form: Mapping[str, str] | None = None,
    headers: Mapping[str, str] | None = None,
) -> dict[str, Any]:
    from urllib3 import exceptions  # noqa: PLC0415 - rare

    if not _is_url(url):
        raise CredentialsRejectedError(
            f"The login of {who} could not be renewed: its issuer's address is no URL.", _LOG_IN
        )
    body = urlencode(form) if form is not None else None
    kind = {"Content-Type": "application/x-www-form-urlencoded"} if form is not None else {}
    try:
        with _pool(config, url, who) as pool:
            response = pool.request(
                method, url, body=body, headers={**kind, **(headers or {})}, timeout=ANSWER, redirect=form is None
            )
            answer = json.loads(response.data)
    except (exceptions.HTTPError, OSError) as error:
        # Its text may have the URL of a proxy with a password in it.
        certificate = "CERTIFICATE_VERIFY_FAILED" in str(error)
        why = "shows a certificate that can't be trusted" if certificate else "can't be reached"
        raise _refused(who, url, why) from None
    except ValueError:
        raise _refused(who, url, "did not answer with JSON") from None
    if response.status != 200 or not isinstance(answer, dict):
        raise _refused(who, url, f"refused it (HTTP {response.status})")
    return cast("dict[str, Any]", answer)


def _is_url(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return parts.scheme in ("http", "https") and is_host(parts.hostname or "") and parts.port != 0
    except ValueError:
        return False


def _refused(who: str, url: str, why: str) -> CredentialsRejectedError:
    host = urlsplit(url).netloc.rpartition("@")[2]
    return CredentialsRejectedError(f"The login of {who} could not be renewed: {host} {why}.", _LOG_IN)


def _pool(config: Mapping[str, str], url: str, who: str) -> urllib3.PoolManager:
    from zktui.clients.kube.auth.tls import Material, context_of  # noqa: PLC0415
    from zktui.clients.kube.net.pool import pool_manager  # noqa: PLC0415
    from zktui.clients.kube.net.proxy import proxy_for  # noqa: PLC0415

    try:
        authority = base64.b64decode(config.get("idp-certificate-authority-data", ""), validate=True)
        if not authority and (file := config.get("idp-certificate-authority")):
            authority = Path(file).read_bytes()
    except (OSError, ValueError):
        why = f"The idp-certificate-authority of {who} can't be read."
        raise UsageError(why, "Correct the kubeconfig.") from None
    context = context_of(Material(True, authority), cluster=f"the issuer of {who}")
    return pool_manager(proxy_for(url), {"ssl_context": context, "retries": False})


def _keep(file: Path, user: str, renewed: Mapping[str, str]) -> None:
    """Write the new tokens into the kubeconfig: an issuer may take each refresh-token once, and kubectl needs it too.

    Raises OSError.
    """
    from zktui.clients.kube.kubeconfig import go_yaml  # noqa: PLC0415

    file = file.resolve()
    with _locked(file):
        try:
            tree = go_yaml.load(file.read_bytes())
        except go_yaml.yaml.YAMLError:
            raise ValueError from None
        for item in tree["users"]:
            if item.get("name") == user:
                item["user"]["auth-provider"]["config"].update(renewed)
        new = file.with_name(f".{file.name}.{os.getpid()}")
        handle = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            with os.fdopen(handle, "w", encoding="utf-8") as written:
                written.write(go_yaml.dump(tree))
            new.chmod(file.stat().st_mode & 0o777)
            new.replace(file)
        finally:
            new.unlink(missing_ok=True)


@contextmanager
def _locked(file: Path) -> Generator[None]:
    """kubectl's own lock of a kubeconfig, waited for a second."""
    lock = file.with_name(f"{file.name}.lock")
    for _ in range(20):
        try:
            os.close(os.open(lock, os.O_CREAT | os.O_EXCL, 0o600))
            break
        except FileExistsError:
            time.sleep(0.05)
    else:
        raise FileExistsError(lock)
    try:
        yield
    finally:
        lock.unlink(missing_ok=True)
