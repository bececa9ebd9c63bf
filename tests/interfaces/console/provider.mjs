// An identity provider that others have written, oidc-provider, and a load balancer. Both are for the test of the login.
import { generateKeyPairSync } from 'node:crypto'
import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { createRequire } from 'node:module'

const installed = createRequire(new URL('.cache/package.json', import.meta.url))

async function listen(host, answer) {
  const server = createServer(answer).listen(0, host)
  await once(server, 'listening')
  return { server, url: `http://${host}:${server.address().port}`, stop: () => server.close().closeAllConnections() }
}

// Everybody can sign in with any password, and is in the group with the same name. For the browser, its address is another site.
export async function startProvider(secret, redirectUri) {
  const { default: Provider } = await import(installed.resolve('oidc-provider'))
  const running = await listen('127.0.0.2')
  const provider = new Provider(running.url, {
    clients: [{ client_id: 'console', client_secret: secret, redirect_uris: [redirectUri] }],
    claims: { profile: ['preferred_username'], groups: ['groups'] },
    findAccount: (_context, id) => ({ accountId: id, claims: () => ({ sub: id, preferred_username: `${id}@acme`, groups: [id] }) }),
    pkce: { required: () => true },
    // Not with `export`, in which Node 20 deadlocks if it collects the finished key generation.
    jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048, privateKeyEncoding: { format: 'jwk' } }).privateKey] },
  })
  running.server.on('request', provider.callback())
  return running
}

// Sends each request to the port that `portOf` returns for its path.
export const startBalancer = portOf => listen('127.0.0.1', async (asked, answer) => {
  const { url: path, method, headers } = asked, port = await portOf(path)
  const passed = request({ host: '127.0.0.1', port, path, method, headers }, got => got.pipe(answer.writeHead(got.statusCode, got.headers)))
  asked.pipe(passed.on('error', () => answer.destroy()))
})

// From the page to sign in, where the provider has the name Acme.
export async function signIn(tab, person) {
  await tab.getByRole('link', { name: 'Sign in with Acme' }).click()
  await tab.getByPlaceholder('Enter any login').fill(person)
  await tab.getByPlaceholder('and password').fill('any')
  await tab.getByRole('button', { name: 'Sign-in' }).click()
  await tab.getByRole('button', { name: 'Continue' }).click()
}
