// openid-client and simple-oauth2 with their default options. `run.sh` sets SERVER and CHOSEN_SECRET.
import assert from 'node:assert/strict';
import * as openid from 'openid-client';
import { AuthorizationCode, ClientCredentials, ResourceOwnerPassword } from 'simple-oauth2';

const { SERVER, CHOSEN_SECRET: secret } = process.env;
const user = { username: 'ann', password: 'a-user-password' };

/** Does what a user does on the login page. Returns where the browser goes then. */
async function logIn(address) {
  const body = new URLSearchParams({ ...Object.fromEntries(new URL(address).searchParams), ...user });
  const answer = await fetch(`${SERVER}/oauth/authorize`, { method: 'POST', body, redirect: 'manual' });
  return new URL(answer.headers.get('location'));
}

async function check(what, { access_token: token }) {
  const headers = { Authorization: `Bearer ${token}` };
  assert.equal((await fetch(`${SERVER}/nacos/v1/ns/instance/list?serviceName=orders`, { headers })).status, 200, what);
  console.log(`${what} ok`);
}

// The nodes of this test have no TLS.
const discover = (id, itsSecret) =>
  openid.discovery(new URL(SERVER), id, itsSecret, undefined, { execute: [openid.allowInsecureRequests] });
const moved = await discover('moved', secret);
await check('openid-client: client_credentials', await openid.clientCredentialsGrant(moved));
const tokens = await openid.authorizationCodeGrant(moved, await logIn(openid.buildAuthorizationUrl(moved, {})));
assert.ok((await openid.tokenIntrospection(moved, tokens.access_token)).active);
await check('openid-client: a code without PKCE', await openid.refreshTokenGrant(moved, tokens.refresh_token));
await check('openid-client: password, public', await openid.genericGrantRequest(await discover('app'), 'password', user));

const config = { client: { id: 'moved', secret }, auth: { tokenHost: SERVER } };
await check('simple-oauth2: client_credentials', (await new ClientCredentials(config).getToken({})).token);
const byCode = new AuthorizationCode(config);
const code = (await logIn(byCode.authorizeURL({}))).searchParams.get('code');
const refreshed = await (await byCode.getToken({ code })).refresh();
await check('simple-oauth2: a code without PKCE', refreshed.token);
await refreshed.revokeAll();
const ofApp = new ResourceOwnerPassword({ ...config, client: { id: 'app', secret: '' } });
await check('simple-oauth2: password, public', (await ofApp.getToken(user)).token);
