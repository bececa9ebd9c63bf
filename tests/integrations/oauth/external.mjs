// Calls the nodes with tokens of another issuer, see issuer.mjs. `run.sh` sets ISSUER, SERVER and OTHER_SERVER.
import assert from 'node:assert/strict';
import * as oauth from 'oauth4webapi';

// Neither the issuer nor the nodes of this test have TLS.
const options = { [oauth.allowInsecureRequests]: true };
const url = new URL(process.env.ISSUER);
const issuer = await oauth.processDiscoveryResponse(url, await oauth.discoveryRequest(url, options));

async function token(id, audience) {
  const client = { client_id: id };
  const authentication = oauth.ClientSecretBasic(`secret-of-${id}`);
  const parameters = new URLSearchParams({ resource: `urn:${audience}` });
  const answer = await oauth.clientCredentialsGrantRequest(issuer, client, authentication, parameters, options);
  return (await oauth.processClientCredentialsResponse(issuer, client, answer)).access_token;
}

const LIST = ['GET', '/nacos/v1/ns/instance/list?serviceName=orders'];
const REGISTER = ['POST', '/nacos/v1/ns/instance?serviceName=orders&ip=10.0.0.1&port=80'];

for (const [what, id, audience, [method, path], expected] of [
  ['allowed', 'orders', 'muster', LIST, 200],
  ['forbidden: its role only reads', 'orders', 'muster', REGISTER, 403],
  ['forbidden: it has no role', 'guest', 'muster', LIST, 403],
  ['for another server', 'orders', 'billing', LIST, 403],
  ['expired', 'late', 'muster', LIST, 403],
]) {
  const headers = { Authorization: `Bearer ${await token(id, audience)}` };
  for (const server of [process.env.SERVER, process.env.OTHER_SERVER]) {
    const answer = await fetch(server + path, { method, headers });
    assert.equal(answer.status, expected, `${what}: ${await answer.text()}`);
  }
  console.log(`oidc-provider: ${what} ok`);
}
