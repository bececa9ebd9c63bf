// The console behind nginx and HAProxy: with the examples in deploy/proxies, and with what people write without them.
// The browser uses a name with a dot. Without TLS, it then does not tell the node which site has sent a form.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { signIn, startProvider } from './provider.mjs'
import { freePort, hasAdministrator, LONG, until } from './rig.mjs'

const { MUSTER, MUSTER_EGRESS__ALLOWED, CHROMIUM, PATH } = process.env
const { chromium } = createRequire(new URL('.cache/package.json', import.meta.url))('playwright-core')
const TOOLS = fileURLToPath(new URL('../../integrations/infra/.cache/root/usr', import.meta.url))
const LIBRARIES = existsSync(`${TOOLS}/lib`) ? readdirSync(`${TOOLS}/lib`).map(name => `${TOOLS}/lib/${name}`) : []
const HOST = 'registry.acme.test'
// The proxies call the node from here, and the browser calls them from ::1. A node believes only a local proxy that its client is local.
const PROXY = '127.0.0.1'

let browser, folder
before(async () => {
  folder = mkdtempSync(join(tmpdir(), 'muster-proxies-'))
  chmodSync(folder, 0o755)
  const make = `req -x509 -newkey rsa:2048 -nodes -subj /CN=${HOST} -keyout -`
  writeFileSync(join(folder, 'tls.pem'), execFileSync('openssl', make.split(' '), { stdio: 'pipe' }))
  writeFileSync(join(folder, 'secret'), 'secret')
  const args = ['--host-resolver-rules=MAP *.test [::1], MAP * ~NOTFOUND, EXCLUDE 127.0.0.*', '--no-proxy-server']
  browser = await chromium.launch({ executablePath: CHROMIUM, timeout: LONG, args })
})
after(async () => {
  await browser?.close()
  rmSync(folder, { recursive: true, force: true })
})

// Each of these returns the command for a proxy at `port + 10`, in front of the node at `port`.
const written = (text, port) => {
  const local = text.replace(/10\.0\.0\.\d:8848/g, `127.0.0.1:${port}`).replaceAll('/etc/ssl/registry.pem', `${folder}/tls.pem`)
  writeFileSync(join(folder, 'proxy.conf'), local)
  return join(folder, 'proxy.conf')
}
const nginx = text => port => {
  const folders = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(name => `${name}_temp_path ${name};`).join(' ')
  const http = `${folders} access_log off; proxy_bind ${PROXY};\n${text.replace(/listen \d+/, `listen [::1]:${port + 10}`)}`
  return ['nginx', '-p', folder, '-e', 'stderr', '-c', written(`daemon off; pid pid; events {} http { ${http} }`, port)]
}
const haproxy = (text, used) => port => {
  const bound = text.replace(/bind :(\d+)/g, (_, at) => `bind ${at === used ? `[::1]:${port + 10}` : `${folder}/${at}.socket`}`)
  return ['haproxy', '-db', '-f', written(`global\n maxconn 100\n${bound.replace('\ndefaults', `\ndefaults\n source ${PROXY}`)}`, port)]
}

const example = name => readFileSync(new URL(`../../../deploy/proxies/${name}`, import.meta.url), 'utf8')
const short = (path, lines) => nginx(`server { listen 80; location ${path}/ { proxy_pass http://10.0.0.1:8848/; ${lines} } }`)
const BELOW = 'option forwardfor\n http-request replace-path /registry/(.*) /\\1\n http-request set-header Host muster'
const SETUPS = {
  'the example for nginx': { proxy: nginx(example('nginx.conf')), tls: true },
  'the example for nginx, below a path': { proxy: nginx(example('nginx.conf').replace('location / {', () => 'location /registry/ { rewrite ^/registry(/.*) $1 break;')), tls: true, path: '/registry' },
  'nginx with only proxy_pass, below a path': { proxy: short('/registry', ''), path: '/registry', source: PROXY },
  'nginx with Host $host': { proxy: short('', 'proxy_set_header Host $host;'), source: PROXY },
  'the example for HAProxy': { proxy: haproxy(example('haproxy.cfg'), '443'), tls: true },
  'the example for HAProxy, with the PROXY protocol': { proxy: haproxy(example('haproxy.cfg'), '8848') },
  'HAProxy without TLS, below a path': { proxy: haproxy(example('haproxy.cfg').replace(/ ssl crt.*/, '').replace('option forwardfor', BELOW), '443'), path: '/registry' },
}

function start(t, [program, ...words], errors = 'ignore') {
  const env = { PATH: `${TOOLS}/sbin:${PATH}:/usr/sbin`, LD_LIBRARY_PATH: LIBRARIES.join(':'), MUSTER_EGRESS__ALLOWED }
  const process = spawn(program, words, { stdio: ['ignore', 'ignore', errors], env })
  t.after(async () => process.kill(program === MUSTER ? 'SIGKILL' : 'SIGTERM') && await once(process, 'exit'))
}

// Returns the status for a form of another host, which the browser sends with all cookies that it may.
async function sentFrom(t, tab, host, action) {
  const form = `<form method="post" action="${action}"><button>Win</button></form>`
  const website = createServer((_, answer) => answer.setHeader('Content-Type', 'text/html').end(form)).listen(0, '::1')
  t.after(() => website.close().closeAllConnections())
  await once(website, 'listening')
  await tab.goto(`http://${host}:${website.address().port}/`)
  const [answer] = await Promise.all([tab.waitForResponse(action), tab.getByRole('button').click()])
  await tab.waitForURL(url => url.href === action)
  return answer.status()
}

for (const [name, { proxy, tls, path = '', source = '::1' }] of Object.entries(SETUPS)) {
  test(`people sign in, edit and see changes, and other sites do not, behind ${name}`, { timeout: 5 * LONG }, async t => {
    const port = await freePort(), root = `${tls ? 'https' : 'http'}://${HOST}:${port + 10}${path}`, ui = `${root}/nacos/ui/`
    const provider = await startProvider('secret', `${ui}sign-in-callback`)
    t.after(provider.stop)
    const issuer = `url="${provider.url}",name="Acme",client_id="console",client_secret_file="${folder}/secret",console_url="${ui}",`
      + 'scopes=["openid","profile","groups"],roles=["groups=platform -> ROLE_ADMIN"]'
    const settings = ['access.mode=enforced', `access.issuers=[{${issuer}}]`, `sources.proxies=[${source === PROXY ? '' : `"${PROXY}"`}]`]
    start(t, [MUSTER, 'server', '--listen', `127.0.0.1:${port}`, '--data-dir', mkdtempSync(join(folder, 'data')), ...settings.flatMap(it => ['--set', it])])
    const post = async query => (await fetch(`http://127.0.0.1:${port}/nacos/v1/${query}&username=nacos&password=local`, { method: 'POST' })).ok
    await until('there is an administrator', () => hasAdministrator(`http://127.0.0.1:${port}`, 'local'))
    start(t, proxy(port), 'inherit')

    const context = await browser.newContext({ locale: 'en-US', ignoreHTTPSErrors: true })
    t.after(() => context.close())
    context.setDefaultTimeout(LONG)
    const tab = await context.newPage()
    await until('the proxy answers', async () => (await tab.goto(`${root}/health/ready`)).ok())
    await tab.goto(`${root}/nacos`, { waitUntil: 'commit' })
    await tab.getByLabel('User', { exact: true }).fill('nacos')
    await tab.getByLabel('Password').fill('local')
    await tab.getByRole('button', { name: 'Sign in' }).click()
    await tab.waitForURL(`${ui}services`)

    assert.ok(await post('ns/service?serviceName=live'))
    await tab.getByRole('link', { name: 'live', exact: true }).waitFor()
    const createUser = async user => {
      await tab.goto(`${ui}access`)
      await tab.getByRole('link', { name: 'New user…' }).click()
      await tab.getByRole('dialog').getByLabel('User').fill(user)
      await tab.getByRole('dialog').getByLabel('Password').fill('a-password')
      await tab.getByRole('button', { name: 'Save' }).click()
      await tab.locator('tbody tr', { hasText: user }).waitFor()
    }
    await createUser('anna')
    // It stays open: Chromium can ignore the request to close a tab that has just navigated, and that wait has no timeout.
    const other = await context.newPage()
    for (const host of ['other.test', 'wiki.acme.test', HOST]) {
      for (const page of ['account?kind=user', 'sign-out']) assert.equal(await sentFrom(t, other, host, ui + page), 403, `${host} ${page}`)
    }
    assert.equal(await sentFrom(t, other, 'other.test', `${ui}sign-in?username=nacos&password=local`), 403)

    await tab.getByRole('button', { name: 'nacos' }).click()
    await tab.getByRole('button', { name: 'Sign out' }).click()
    await signIn(tab, 'platform')
    await tab.waitForURL(`${ui}services`)
    await createUser('bert')
    await tab.getByRole('link', { name: 'Events' }).click()
    const event = await tab.locator('tbody tr', { hasText: 'create user bert' }).innerText()
    assert.ok(event.includes(`(platform@acme) ${source}`), event)
  })
}
