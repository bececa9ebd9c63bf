// oauth4webapi against the OAuth2 endpoints. It refuses every answer that the RFCs do not allow. `run.sh` sets SERVER and SECRETS (a
// folder).
import assert from 'node:assert/strict';
import fs from 'node:fs';
import * as oauth from 'oauth4webapi';

const PAGE = 'http://127.0.0.1:9/callback';
// The nodes of this test have no TLS.
const options = { [oauth.allowInsecureRequests]: true };
const issuer = new URL(process.env.SERVER);

const read = (client) => JSON.parse(fs.readFileSync(`${process.env.SECRETS}/${client}.json`));
const secret = (client) => read(client).client_secret;

async function discover(algorithm) {
  const answer = await oauth.discoveryRequest(issuer, { algorithm, ...options });
  return oauth.processDiscoveryResponse(issuer, answer);
}

const server = await discover('oauth2');
// Many clients only look there.
assert.deepEqual(await discover('oidc'), server);

/** Does what a user does in a browser. Returns the checked answer for the client, and its secret. */
async function logIn(client) {
  const verifier = oauth.generateRandomCodeVerifier();
  const state = oauth.generateRandomState();
  const form = new URLSearchParams({
    client_id: client.client_id,
    redirect_uri: PAGE,
    response_type: 'code',
    scope: 'read write',
    code_challenge: await oauth.calculatePKCECodeChallenge(verifier),
    code_challenge_method: 'S256',
    state,
    username: 'ann',
    password: 'a-user-password',
  });
  const answer = await fetch(server.authorization_endpoint, { method: 'POST', body: form, redirect: 'manual' });
  assert.equal(answer.status, 303);
  return [oauth.validateAuthResponse(server, client, new URL(answer.headers.get('location')), state), verifier];
}

for (const [id, authentication] of [
  ['portal', oauth.ClientSecretBasic(secret('portal'))],
  ['portal', oauth.ClientSecretPost(secret('portal'))],
  ['page', oauth.None()],
]) {
  const client = { client_id: id };
  const [answer, verifier] = await logIn(client);
  const exchanged = await oauth.authorizationCodeGrantRequest(
    server, client, authentication, answer, PAGE, verifier, options);
  const first = await oauth.processAuthorizationCodeResponse(server, client, exchanged);
  const refresh = async (token) => {
    const refreshed = await oauth.refreshTokenGrantRequest(server, client, authentication, token, options);
    return oauth.processRefreshTokenResponse(server, client, refreshed);
  };
  const { access_token: token, refresh_token: next } = await refresh(first.refresh_token);

  // As another server that only knows the URL of the cluster.
  const request = new Request('https://other.example/', { headers: { Authorization: `Bearer ${token}` } });
  const claims = await oauth.validateJwtAccessToken(server, request, 'muster', options);
  assert.equal(claims.sub, 'ann');
  const told = await oauth.userInfoRequest(server, client, token, options);
  assert.equal((await oauth.processUserInfoResponse(server, client, 'ann', told)).sub, 'ann');

  await oauth.processRevocationResponse(
    await oauth.revocationRequest(server, client, authentication, next, options));
  await assert.rejects(refresh(next), { error: 'invalid_grant' });
  console.log(`oauth4webapi: ${id} ok`);
}

const issue = async (id, authentication) => {
  const client = { client_id: id };
  const parameters = new URLSearchParams({ resource: 'muster' });
  const answer = await oauth.clientCredentialsGrantRequest(server, client, authentication, parameters, options);
  return oauth.processClientCredentialsResponse(server, client, answer);
};
const ecdsa = { name: 'ECDSA', namedCurve: 'P-256' };
const key = await crypto.subtle.importKey('jwk', read('signer'), ecdsa, false, ['sign']);
assert.equal((await issue('service', oauth.ClientSecretBasic(secret('service')))).expires_in, 3600);
assert.equal((await issue('signer', oauth.PrivateKeyJwt(key))).expires_in, 3600);
await assert.rejects(issue('service', oauth.ClientSecretBasic('wrong')), oauth.WWWAuthenticateChallengeError);
console.log('oauth4webapi: client_credentials ok');
