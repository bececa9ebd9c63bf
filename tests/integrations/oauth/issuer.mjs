// An identity provider that others have written: oidc-provider. It prints its URL and ends together with its input. `run.sh` starts a
// cluster that accepts its tokens.
import { generateKeyPairSync } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

// Not with `export`, in which Node 20 deadlocks if it collects the finished key generation.
const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048, privateKeyEncoding: { format: 'jwk' } });
const client = (id) => ({
  client_id: id,
  client_secret: `secret-of-${id}`,
  grant_types: ['client_credentials'],
  redirect_uris: [],
  response_types: [],
});

const server = createServer().listen(0, '127.0.0.1', () => {
  const url = `http://127.0.0.1:${server.address().port}`;
  // The provider may print hints after this line.
  console.log(url);
  const provider = new Provider(url, {
    clients: ['orders', 'guest', 'late'].map(client),
    features: {
      clientCredentials: { enabled: true },
      resourceIndicators: {
        enabled: true,
        // Clients ask for tokens for `urn:NAME`.
        getResourceServerInfo: (_context, resource) => ({
          scope: '',
          audience: resource.slice('urn:'.length),
          accessTokenFormat: 'jwt',
        }),
      },
    },
    formats: {
      customizers: {
        jwt(_context, token, { payload }) {
          if (token.clientId === 'late') payload.exp = payload.iat - 60;
        },
      },
    },
    jwks: { keys: [privateKey] },
  });
  server.on('request', provider.callback());
});
process.stdin.resume().on('end', () => process.exit());
