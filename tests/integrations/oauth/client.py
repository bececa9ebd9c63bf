"""Authlib against the OAuth2 endpoints. `run.sh` sets SERVER, OTHER_SERVER (another node) and SECRETS (a folder)."""

import html
import json
import os
import re
from pathlib import Path

import requests
from authlib.common.security import generate_token
from authlib.integrations.base_client import OAuthError
from authlib.integrations.requests_client import OAuth2Session
from authlib.oauth2.rfc7523 import PrivateKeyJWT
from authlib.oauth2.rfc8414 import AuthorizationServerMetadata
from joserfc.jwk import ECKey

SERVER, OTHER = os.environ["SERVER"], os.environ["OTHER_SERVER"]
LIST = OTHER + "/nacos/v1/ns/instance/list?serviceName=orders"
REGISTER = OTHER + "/nacos/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=80"
PAGE = "http://127.0.0.1:9/callback"


def read(client):
    return json.loads((Path(os.environ["SECRETS"]) / f"{client}.json").read_text())


def secret(client):
    return read(client)["client_secret"]


def status(token):
    return requests.get(LIST, headers={"Authorization": "Bearer " + token}).status_code


def log_in(session):
    """Does what a user does in a browser. Returns the answer for the client, and its secret."""
    verifier = generate_token(48)
    address, state = session.create_authorization_url(metadata["authorization_endpoint"], code_verifier=verifier)
    page = requests.get(address)
    assert page.status_code == 200, page.text
    hidden = re.findall(r'type="hidden" name="([^"]+)" value="([^"]*)"', page.text)
    form = {name: html.unescape(value) for name, value in hidden}
    form.update(username="ann", password="a-user-password", decision="allow")
    target = metadata["authorization_endpoint"]
    answer = requests.post(target, data=form, headers={"Origin": SERVER}, allow_redirects=False)
    assert answer.status_code == 303, answer.text
    return {"authorization_response": answer.headers["Location"], "code_verifier": verifier, "state": state}


def is_refused(call, error):
    try:
        call()
    except OAuthError as refused:
        assert refused.error == error, refused
    else:
        raise AssertionError("not refused")


metadata = requests.get(SERVER + "/.well-known/oauth-authorization-server").json()
AuthorizationServerMetadata(metadata).validate()
endpoint = metadata["token_endpoint"]

for method in ["client_secret_basic", "client_secret_post"]:
    service = OAuth2Session("service", secret("service"), scope="read", token_endpoint_auth_method=method)
    service.fetch_token(endpoint, grant_type="client_credentials")
    assert service.get(LIST).status_code == 200
    assert service.post(REGISTER).status_code == 403, "the scope allows no writing"
    print("Authlib:", method, "ok")

signer = OAuth2Session("signer", ECKey.import_key(read("signer")), token_endpoint_auth_method="private_key_jwt")
signer.register_client_auth_method(PrivateKeyJWT(endpoint, alg="ES256"))
signer.fetch_token(endpoint, grant_type="client_credentials")
assert signer.get(LIST).status_code == 200
print("Authlib: private_key_jwt ok")

portal = OAuth2Session(
    "portal", secret("portal"), scope="read write", redirect_uri=PAGE, code_challenge_method="S256"
)
first = dict(portal.fetch_token(endpoint, **log_in(portal)))
assert status(first["access_token"]) == 200
second = portal.refresh_token(endpoint, refresh_token=first["refresh_token"])
assert second["refresh_token"] != first["refresh_token"]
introspected = portal.introspect_token(metadata["introspection_endpoint"], token=second["access_token"]).json()
assert introspected["active"] and introspected["username"] == "ann", introspected
portal.revoke_token(metadata["revocation_endpoint"], token=second["access_token"]).raise_for_status()
introspected = portal.introspect_token(metadata["introspection_endpoint"], token=second["access_token"]).json()
assert introspected == {"active": False}, introspected
is_refused(lambda: portal.refresh_token(endpoint, refresh_token=second["refresh_token"]), "invalid_grant")
print("Authlib: a user logs in, refresh, introspection, revocation ok")

page = OAuth2Session(
    "page", None, scope="read", redirect_uri=PAGE, code_challenge_method="S256", token_endpoint_auth_method="none"
)
stolen = page.fetch_token(endpoint, **log_in(page))["refresh_token"]
newest = page.refresh_token(endpoint, refresh_token=stolen)["access_token"]
is_refused(lambda: page.refresh_token(endpoint, refresh_token=stolen), "invalid_grant")
introspected = portal.introspect_token(metadata["introspection_endpoint"], token=newest).json()
assert introspected == {"active": False}, introspected
print("Authlib: a public client, and a copied refresh token ok")
