"""Authlib and requests-oauthlib with their default options. `run.sh` sets SERVER and CHOSEN_SECRET."""

import os
from urllib.parse import parse_qsl, urlsplit

import requests
import requests_oauthlib
from authlib.integrations.requests_client import OAuth2Session
from oauthlib.oauth2 import BackendApplicationClient, LegacyApplicationClient

SERVER, SECRET = os.environ["SERVER"], os.environ["CHOSEN_SECRET"]
TOKEN, AUTHORIZE = SERVER + "/oauth/token", SERVER + "/oauth/authorize"
LIST = SERVER + "/nacos/v1/ns/instance/list?serviceName=orders"
USER = {"username": "ann", "password": "a-user-password"}
# The nodes of this test have no TLS.
os.environ["OAUTHLIB_INSECURE_TRANSPORT"] = "1"


def log_in(address: str) -> str:
    """Does what a user does on the login page. Returns where the browser goes then."""
    form = dict(parse_qsl(urlsplit(address).query)) | USER
    return requests.post(AUTHORIZE, data=form, allow_redirects=False).headers["Location"]


def check(what: str, session: requests.Session) -> None:
    assert session.get(LIST).status_code == 200, what
    print(what, "ok")


session = OAuth2Session("moved", SECRET)
session.fetch_token(TOKEN)
check("Authlib: client_credentials", session)
session = OAuth2Session("moved", SECRET)
session.fetch_token(TOKEN, authorization_response=log_in(session.create_authorization_url(AUTHORIZE)[0]))
session.refresh_token(TOKEN)
check("Authlib: a code without PKCE and redirect_uri", session)
session = OAuth2Session("app")
session.fetch_token(TOKEN, **USER)
session.refresh_token(TOKEN)
check("Authlib: password, public", session)

session = requests_oauthlib.OAuth2Session(client=BackendApplicationClient("moved"))
session.fetch_token(TOKEN, client_secret=SECRET)
check("requests-oauthlib: client_credentials", session)
for client, secret, pkce in [("moved", SECRET, None), ("page", None, "S256")]:
    session = requests_oauthlib.OAuth2Session(client, pkce=pkce)
    back = log_in(session.authorization_url(AUTHORIZE)[0])
    session.fetch_token(TOKEN, authorization_response=back, client_secret=secret)
    session.refresh_token(TOKEN, client_id=client, client_secret=secret)
    check(f"requests-oauthlib: a code for {client}", session)
session = requests_oauthlib.OAuth2Session(client=LegacyApplicationClient("app"))
session.fetch_token(TOKEN, **USER)
check("requests-oauthlib: password, public", session)
