// The console in a real browser, against a cluster with the shop of `muster dev --demo`.
// `cargo xtask console` installs what it needs, and runs it. To see all pages:
// SCREENSHOTS=/tmp/pages cargo xtask console --test-name-pattern=screenshots
// To measure pages with 10,000 services, with the program that `cargo xtask bench` has built:
// FIGURES=1 MUSTER=$PWD/target/release/muster tests/interfaces/console/run.sh --test-name-pattern=figures
import { spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer as createWebsite } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test as runTest } from 'node:test'
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { signIn, startBalancer, startProvider } from './provider.mjs'
import { freePort, hasAdministrator, LONG, until } from './rig.mjs'

const { MUSTER, CHROMIUM, SCREENSHOTS, FIGURES } = process.env
const installed = createRequire(new URL('.cache/package.json', import.meta.url))
const { chromium } = installed('playwright-core')
const AXE = readFileSync(installed.resolve('axe-core/axe.min.js'), 'utf8')
const AXE_TAGS = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa']

// Some calls of the browser have no end of their own.
const test = (name, run, options = {}) => runTest(name, { timeout: 5 * LONG, ...options }, run)

let browser, cluster, folder, port
const api = (node, path, method = 'GET') =>
  fetch(`http://127.0.0.1:${port + 10 * node}/nacos${path}`, { method, signal: AbortSignal.timeout(LONG) })
const page = path => `http://127.0.0.1:${port}/nacos/ui/${path}`
// A persistent instance, because an ephemeral one without beats leaves the list after 30 s.
const instanceOf = service => `/v1/ns/instance?serviceName=${service}&ip=10.9.9.9&port=80&ephemeral=false`

// The metadata of an ephemeral instance that stays for an hour without beats.
const LASTING = encodeURIComponent(JSON.stringify({ 'preserved.heart.beat.timeout': '3600000', 'preserved.ip.delete.timeout': '3600000' }))

async function send(node, path) {
  const answer = await api(node, path, 'POST')
  assert.equal(answer.status, 200, await answer.text())
}

// Makes `count` changes in each tenth of a second until `isDone`, or fewer if the nodes are slower. Returns how many it makes in a second.
async function keepChanging(count, change, isDone) {
  const begun = performance.now()
  let made = 0
  for (let tenth = 1; !isDone(); tenth++) {
    await Promise.all(Array.from({ length: count }, () => change(made++)))
    await new Promise(done => setTimeout(done, begun + 100 * tenth - performance.now()))
  }
  return made / (performance.now() - begun) * 1000
}

// A request to `web`, for which it has asked `search` without success, and one for which it has asked nobody.
const TRACE = '463ac35c9f6413ad'
async function sendSpans() {
  const timestamp = (Date.now() - 5000) * 1000, localEndpoint = { serviceName: 'web' }
  const spans = [
    { traceId: TRACE, id: '1', kind: 'SERVER', name: 'get /find', timestamp, duration: 90000, localEndpoint },
    { traceId: TRACE, id: '2', parentId: '1', kind: 'CLIENT', name: 'ask', timestamp: timestamp + 1000, duration: 80000, localEndpoint,
      remoteEndpoint: { serviceName: 'search' }, tags: { error: 'timeout' },
      annotations: [{ timestamp: timestamp + 81000, value: '"exception":{"stack":"Timeout\\n at find"}' }] },
    { traceId: '1', id: '1', kind: 'SERVER', name: 'get /', timestamp, duration: 7000, localEndpoint },
  ]
  const { status } = await fetch(`http://127.0.0.1:${port}/api/v2/spans`, { method: 'POST', body: JSON.stringify(spans) })
  assert.equal(status, 202)
}

before(async () => {
  port = await freePort()
  folder = mkdtempSync(join(tmpdir(), 'muster-console-'))
  const options = ['--demo', '--base-port', port, '--data-dir', folder]
  cluster = spawn(MUSTER, ['dev', ...options], { stdio: ['ignore', 'inherit', 'inherit'] })
  await until('the shop is registered', async () => (await (await api(0, '/v1/ns/instance/list?serviceName=web')).json()).hosts.length === 14)
  await until('the shop has its configurations', async () => (await api(0, '/v1/cs/configs?tenant=test&group=DEFAULT_GROUP&dataId=orders.yaml')).ok)
  await sendSpans()
  browser = await chromium.launch({ executablePath: CHROMIUM, timeout: LONG })
})
after(async () => {
  await browser?.close()
  if (cluster?.exitCode === null && cluster.signalCode === null) {
    cluster.kill('SIGINT')
    const late = setTimeout(() => cluster.kill('SIGKILL'), LONG)
    await once(cluster, 'exit')
    clearTimeout(late)
  }
  rmSync(folder, { recursive: true, force: true })
})

// Opens a page in a browser of its own. The test fails if the page logs an error, breaks the security policy, or asks another server.
async function open(t, path, options = {}) {
  const context = await browser.newContext({ locale: 'en-US', ...options })
  context.setDefaultTimeout(LONG)
  const tab = await context.newPage()
  const wrong = []
  // The browser itself logs answers such as 409, which the script shows, and that it is offline.
  const isOwn = message => message.type() === 'error' && !/status of (400|409|502)|ERR_INTERNET_DISCONNECTED/.test(message.text())
  tab.on('console', message => isOwn(message) && wrong.push(message.text()))
  tab.on('pageerror', error => wrong.push(error.message))
  tab.on('request', request => request.url().startsWith(`http://127.0.0.1:${port}/`) || request.url().startsWith('data:') || wrong.push(request.url()))
  t.after(async () => {
    await context.close()
    assert.deepEqual(wrong, [])
  })
  await tab.goto(page(path))
  return tab
}

async function accessible(tab) {
  // Through the debugger, which the security policy of the page does not stop.
  const found = await tab.evaluate(`${AXE}; axe.run({ runOnly: ${JSON.stringify(AXE_TAGS)} })`)
  const told = found.violations.flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html}`))
  assert.deepEqual(told, [], tab.url())
}

const row = (tab, text) => tab.locator('tbody tr', { hasText: text })
const PAGES = [
  'services', 'services?q=serch', 'services?is=down', 'service?name=search', 'service?name=search&tab=subscribers', 'service?name=search&tab=settings',
  'service?name=search&tab=changes', 'changes', 'why?name=search&address=10.4.5.12:8080',
  'why?name=providers:com.acme.shop.ReturnService:1.0.0:&address=10.4.16.10:8080',
  'service?name=payments', 'instance?name=search&address=10.4.5.12:8080&kind=ephemeral&act=disable',
  'instance?name=search&address=10.4.5.12:8080&kind=ephemeral&act=edit',
  'instances?name=search&address=10.4.5.12:8080&address=10.4.5.13:8080&act=disable',
  'instances?name=search&address=10.4.5.12:8080&act=weight', 'instances?name=search&address=10.4.5.12:8080&act=metadata', 'drain?name=search&address=10.4.5.12:8080',
  'services?q=10.4.5.12', 'address?host=10.4.5.12', 'new-service', 'new-instance?name=ledger', 'check?name=search&cluster=DEFAULT', 'namespaces', 'namespace', 'connect', 'connect?name=search&with=go', 'nodes', 'add-node', 'remove-node?id=2', 'sites', 'switches', 'switch?entry=check', 'compare', 'sign-in',
  'map', 'map?name=search', 'traces', 'statistics', 'statistics?service=web', `trace?id=${TRACE}`, 'delete-service?name=search', 'delete-namespace?id=dev', 'leader?to=1',
  'configs', 'configs?q=timeout', 'listening', 'listening?q=127.0.0.1', 'config?id=orders.yaml', 'config?id=orders.yaml&tab=history', 'config?id=orders.yaml&tab=clients',
  'edit-config?id=orders.yaml', 'config-diff?id=orders.yaml&to=2', 'config-act?id=orders.yaml&act=rollback&version=1', 'compare-configs?with=test',
  'import-configs', 'config-keys?key=DEFAULT_GROUP/orders.yaml&into=test',
]
// Only administrators see these, and the last one everybody who has signed in.
const ACCESS_PAGES = [
  'access', 'access?tab=roles', 'access?tab=clients', 'access?tab=tokens', 'access?tab=events', 'account?kind=user', 'account?kind=client',
  'account?kind=role&name=admin', 'account?kind=role', 'signing-keys', 'password',
]

// The colours do not depend on the language, so two runs show both.
for (const [locale, colorScheme] of [['en-US', 'light'], ['zh-CN', 'dark']]) {
  test(`every page is accessible: ${locale}, ${colorScheme}`, async t => {
    const tab = await open(t, PAGES[0], { locale, colorScheme })
    for (const path of PAGES) {
      await tab.goto(page(path))
      assert.equal(await tab.locator('html').getAttribute('lang'), locale.slice(0, 2), path)
      await accessible(tab)
    }
  })
}

test('every page works without JavaScript', async t => {
  const tab = await open(t, 'services?q=web', { javaScriptEnabled: false })
  for (const path of PAGES) {
    assert.equal((await tab.goto(page(path))).status(), 200, path)
    await tab.getByRole('main').getByRole('heading').first().waitFor()
  }
})

test('no page is wider than a small screen', async t => {
  const tab = await open(t, PAGES[0], { viewport: { width: 320, height: 640 } })
  for (const path of PAGES) {
    await tab.goto(page(path))
    assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), 320, path)
  }
})

test('the list of changes shows the addresses on a small screen, too', async t => {
  const tab = await open(t, 'changes', { viewport: { width: 320, height: 640 } })
  await tab.locator('tbody td').getByText(/^10\.4\.\d+\.\d+:\d+$/).first().waitFor()
})

test('the worst services come first, and a consumer in the wrong group is told the right one', async t => {
  const tab = await open(t, 'services')
  await until('the worst states come first', async () => {
    const states = await tab.locator('tbody .state').allInnerTexts()
    return states.slice(0, 5).map(text => text.trim()).join() === 'missing,down,protected,degraded,draining'
  })
  await row(tab, 'exists in group PAYMENT').getByRole('link', { name: 'payments', exact: true }).click()
  await tab.getByRole('link', { name: 'exists in group PAYMENT' }).click()
  await row(tab, '10.4.2.10:8080').waitFor()
  await tab.goto(page('services'))
  await tab.getByRole('link', { name: '10.4.5.10:8080 is unhealthy' }).click()
  await tab.getByRole('heading', { name: '10.4.5.10:8080' }).waitFor()
})

test('an instance is disabled after a question, and enabled again', async t => {
  const tab = await open(t, 'service?name=catalog')
  const instance = row(tab, '10.4.10.12:8080')
  await instance.getByRole('link', { name: 'Disable…' }).click()
  const dialog = tab.getByRole('dialog')
  assert.match(await dialog.innerText(), /5 of 6 instances keep serving/)
  await dialog.getByRole('button', { name: 'Disable' }).click()
  await tab.getByRole('heading', { name: 'Safe to stop 10.4.10.12:8080' }).waitFor()
  await accessible(tab)
  await tab.getByRole('main').getByRole('link', { name: 'catalog' }).first().click()
  await instance.getByRole('button', { name: 'Enable' }).waitFor()
  const listed = async () => (await (await api(1, '/v1/ns/instance/list?serviceName=catalog')).json()).hosts.length
  await until('another node lists one less', async () => await listed() === 5)
  await instance.getByRole('button', { name: 'Enable' }).click()
  await instance.getByText('healthy').waitFor()
  await until('another node lists it again', async () => await listed() === 6)
})

test('who has not confirmed the new list is named, and the instance can be enabled again', async t => {
  // It never answers pushes. To ask again also confirms the list.
  const silent = createSocket('udp4').bind(0, '127.0.0.1')
  t.after(() => silent.close())
  await once(silent, 'listening')
  const udpPort = silent.address().port
  const list = `/nacos/v1/ns/instance/list?serviceName=prices&clientIP=127.0.0.1&udpPort=${udpPort}`
  // With Java's client, the drain would also wait for the cache of a load balancer.
  const ask = () => fetch(`http://127.0.0.1:${port}${list}`, { headers: { 'User-Agent': 'Nacos-Go-Client:v1.1.4' } })
  assert.equal((await ask()).status, 200)
  const tab = await open(t, 'service?name=prices')
  await tab.getByRole('link', { name: 'Disable…' }).first().click()
  await tab.getByRole('dialog').getByRole('button', { name: 'Disable' }).click()
  await tab.getByRole('heading', { name: /^Not safe to stop yet/ }).waitFor()
  await row(tab, `127.0.0.1:${udpPort}`).waitFor()
  await until('it can be stopped', async () => {
    await ask()
    return await tab.getByRole('heading', { name: /^Safe to stop/ }).isVisible()
  })
  await tab.getByRole('button', { name: 'Enable…' }).click()
  await tab.getByRole('dialog').getByRole('button', { name: 'Enable' }).click()
  await until('all are healthy', async () => await tab.locator('tbody .state.well').count() === 3)
})

test('a page of another server changes nothing', async t => {
  const fields = { name: 'cart', address: '10.4.9.10:8080', kind: 'ephemeral', act: 'disable' }
  const inputs = Object.entries(fields).map(([name, value]) => `<input name="${name}" value="${value}">`)
  const form = `<form method="post" action="${page('instance')}">${inputs.join('')}<button>Win</button></form>`
  const website = createWebsite((_, answer) => answer.setHeader('Content-Type', 'text/html').end(form)).listen(0, '127.0.0.1')
  await once(website, 'listening')
  const context = await browser.newContext()
  t.after(async () => {
    await context.close()
    website.close()
  })
  context.setDefaultTimeout(LONG)
  const tab = await context.newPage()
  await tab.goto(`http://127.0.0.1:${website.address().port}/`)
  const [answer] = await Promise.all([tab.waitForResponse(page('instance')), tab.getByRole('button').click()])
  assert.equal(answer.status(), 403)
})

test('a changed weight can be taken back', async t => {
  const tab = await open(t, 'service?name=invoices&q=10.4.13.10')
  await row(tab, '10.4.13.10').getByRole('link', { name: 'Edit…' }).click()
  const dialog = tab.getByRole('dialog')
  await dialog.getByRole('spinbutton').fill('7.5')
  await dialog.getByRole('button', { name: 'Save' }).click()
  await row(tab, '10.4.13.10').getByRole('cell', { name: '7.5' }).waitFor()
  assert.equal(await tab.locator('tbody tr').count(), 1, 'the search stays')
  await accessible(tab)
  await tab.getByRole('button', { name: 'Undo' }).click()
  await tab.getByText('You have changed').waitFor({ state: 'detached' })
  assert.equal(await row(tab, '10.4.13.10').getByText('7.5').count(), 0)
})

for (const javaScriptEnabled of [true, false]) {
  test(`several instances are disabled and enabled together, ${javaScriptEnabled ? 'with' : 'without'} JavaScript`, async t => {
    const tab = await open(t, 'service?name=sessions', { javaScriptEnabled })
    const choose = async act => {
      for (const address of ['10.4.18.11:8080', '10.4.18.12:8080']) await tab.getByRole('checkbox', { name: address }).check()
      if (javaScriptEnabled) await accessible(tab)
      await tab.getByRole('main').getByRole('button', { name: act }).last().click()
    }
    await choose('Disable…')
    await tab.getByText('3 of 5 instances keep serving').waitFor()
    await tab.getByRole('button', { name: 'Disable', exact: true }).click()
    await tab.waitForURL(/\/drain\?/)
    await until('both can be stopped', async () => {
      // Without JavaScript, the page stays as it is.
      if (!javaScriptEnabled) await tab.reload()
      return await tab.getByRole('heading', { name: 'Safe to stop 10.4.18.11:8080, 10.4.18.12:8080' }).isVisible()
    })
    await tab.goto(page('service?name=sessions'))
    await choose('Enable…')
    await tab.getByText('5 of 5 instances serve then').waitFor()
    await tab.locator('#ask').getByRole('button', { name: 'Enable' }).click()
    await until('both are healthy', async () => await tab.locator('tbody .state.well').count() === 5)
  })
}

test('all instances that a search finds are selected at once', async t => {
  const tab = await open(t, 'service?name=sessions&q=zone%3Deu-1a')
  await tab.getByRole('checkbox', { name: 'Select all' }).check()
  await tab.getByRole('main').getByRole('button', { name: 'Disable…' }).click()
  await tab.getByRole('dialog').getByText('3 of 5 instances keep serving').waitFor()
})

test('an example for an application has the addresses of this cluster, and is selected to copy it', async t => {
  const tab = await open(t, 'service?name=search')
  await tab.getByRole('link', { name: 'Connect an application' }).click()
  await tab.getByRole('link', { name: 'Python' }).click()
  await tab.getByText('pip install nacos-sdk-python').waitFor()
  await tab.getByRole('button', { name: 'Copy' }).click()
  const copied = await tab.evaluate(() => getSelection().toString())
  assert.match(copied, new RegExp(`server_address\\("127.0.0.1:${port},127.0.0.1:${port + 10},127.0.0.1:${port + 20}"\\)`))
})

test('bookmarks of the console of Nacos lead to the right pages', async t => {
  const tab = await open(t, 'sign-in')
  const follow = bookmark => tab.goto(page(`../#/${bookmark}`), { waitUntil: 'commit' })
  await follow('serviceDetail?name=payments&groupName=PAYMENT')
  await row(tab, '10.4.2.10:8080').waitFor()
  await follow('clusterManagement?namespace=')
  await tab.getByRole('heading', { name: 'Nodes' }).waitFor()
})

test('a bookmark of the console of Nacos leads to its page after signing in, too', async t => {
  const own = await freePort(), server = `http://127.0.0.1:${own}`
  const options = ['--listen', `127.0.0.1:${own}`, '--data-dir', join(folder, 'closed'), '--end-with-stdin', '--set', 'access.mode=enforced']
  const node = spawn(MUSTER, ['server', ...options], { stdio: ['pipe', 'ignore', 'ignore'] })
  t.after(async () => {
    node.kill('SIGKILL')
    await until('the node has stopped', async () => node.exitCode !== null || node.signalCode !== null)
  })
  await until('the node is ready', async () => (await fetch(`${server}/health/ready`)).ok)
  const context = await browser.newContext({ locale: 'en-US' })
  t.after(() => context.close())
  context.setDefaultTimeout(LONG)
  const tab = await context.newPage()
  await tab.goto(`${server}/nacos/#/serviceDetail?name=orders`, { waitUntil: 'commit' })
  await tab.getByLabel('User').waitFor()
  assert.match(new URL(tab.url()).searchParams.get('to'), /^service\?.*name=orders/)
})

test('everything at a host is found by its address, and a comparison shows that all nodes list the same', async t => {
  const tab = await open(t, 'services?q=10.4.10.13')
  await tab.getByRole('link', { name: 'Everything at 10.4.10.13' }).click()
  await row(tab, 'catalog').getByText('10.4.10.13:8080').waitFor()
  await tab.getByRole('button', { name: 'Disable…' }).click()
  await tab.getByRole('dialog').getByText('5 of 6 instances keep serving').waitFor()
  await tab.getByRole('dialog').getByRole('link', { name: 'Cancel' }).click()
  await tab.goto(page('nodes'))
  await tab.getByText('data equal').waitFor()
  await tab.getByRole('link', { name: 'Compare lists' }).click()
  await tab.getByRole('heading', { name: 'Compare lists' }).waitFor()
  await until('all nodes list the same', async () => {
    await tab.reload()
    return await tab.getByText('3 nodes list the same instances').isVisible()
  })
})

test('a change is listed with who has asked for it, and its page names the subscribers', async t => {
  const tab = await open(t, 'service?name=catalog&tab=changes', { javaScriptEnabled: false })
  const disable = on => api(1, `/v3/admin/muster/instances?serviceName=catalog&addresses=10.4.10.11:8080&enabled=${on}`, 'PUT')
  await disable(false)
  await until('the change is listed', async () => {
    await tab.reload()
    return await row(tab, '10.4.10.11:8080').filter({ hasText: 'edited · 127.0.0.1' }).count() === 1
  })
  await row(tab, '10.4.10.11:8080').getByRole('link', { name: 'disabled' }).click()
  await tab.getByRole('heading', { name: 'Subscribers' }).waitFor()
  await accessible(await open(t, tab.url().slice(page('').length)))
  await tab.goto(page('why?name=catalog&address=10.4.10.11:8080'))
  await tab.getByText('clients do not see it: 127.0.0.1 has disabled it.').waitFor()
  await disable(true)
})

test('the last instance is only disabled after its service was named', async t => {
  const tab = await open(t, 'service?name=stock-sync')
  await row(tab, '8080').getByRole('link', { name: 'Disable…' }).click()
  const dialog = tab.getByRole('dialog')
  await dialog.getByRole('textbox').fill('stock')
  await dialog.getByRole('button', { name: 'Disable' }).click()
  await dialog.getByRole('alert').waitFor()
  await dialog.getByRole('link', { name: 'Cancel' }).click()
  await row(tab, 'healthy').waitFor()
  assert.equal(await dialog.isVisible(), false)
})

test('a setting that is refused is explained and stays as typed, and one that is saved is confirmed', async t => {
  const tab = await open(t, 'service?name=catalog&tab=settings')
  await tab.getByLabel('Metadata').fill('no pair')
  await tab.getByRole('button', { name: 'Save' }).click()
  await tab.getByText('metadata needs key=value on each line, not no pair', { exact: true }).waitFor()
  assert.equal(await tab.getByLabel('Metadata').inputValue(), 'no pair')
  await tab.getByLabel('Metadata').fill('team=shop')
  await tab.getByRole('button', { name: 'Save' }).click()
  await tab.getByText('Done', { exact: true }).waitFor()
})

test('JSON is read as metadata, stays as typed after an error, and is shown on a small screen', async t => {
  const tab = await open(t, 'service?name=images&q=10.4.11.10', { viewport: { width: 320, height: 640 } })
  const dialog = tab.getByRole('dialog'), save = () => dialog.getByRole('button', { name: 'Save' }).click()
  await row(tab, '10.4.11.10').getByRole('link', { name: 'Edit…' }).click()
  await dialog.getByLabel('Metadata').fill('{"url":"http://x/?a=1",')
  await save()
  await dialog.getByText('metadata is not a JSON object').waitFor()
  assert.equal(await dialog.getByLabel('Metadata').inputValue(), '{"url":"http://x/?a=1",')
  await dialog.getByLabel('Metadata').fill('{"url":"http://x/?a=1","zone":"b"}')
  await save()
  await until('the row shows both', async () => /Weight 1\s+url=http:\/\/x\/\?a=1\s+zone=b/.test(await row(tab, '10.4.11.10').innerText()))
})

test('what was typed stays if the answer is not from a node', async t => {
  const tab = await open(t, 'service?name=catalog&tab=settings')
  await tab.route('**/ui/service', route => route.fulfill({ status: 502, contentType: 'text/html', body: '<h1>Bad Gateway</h1>' }))
  await tab.getByLabel('Metadata').fill('team=typed')
  await tab.getByRole('button', { name: 'Save' }).click()
  await tab.getByText('It may have happened').waitFor()
  assert.equal(await tab.getByLabel('Metadata').inputValue(), 'team=typed')
})

test('no line of the map runs behind a box, and a click shows only the lines of that service', async t => {
  const tab = await open(t, 'map')
  const hidden = await tab.evaluate(() => {
    const boxes = [...document.querySelectorAll('.map rect')].map(box => box.getBBox())
    const isInside = ({ x, y }) => boxes.some(box => x > box.x + 1 && x < box.x + box.width - 1 && y > box.y && y < box.y + box.height)
    const points = line => Array.from({ length: line.getTotalLength() / 10 }, (_, step) => line.getPointAtLength(10 * step))
    return [...document.querySelectorAll('.map [data-ends]')].map(line => points(line).some(isInside))
  })
  assert.ok(hidden.length > 20 && !hidden.includes(true))
  await tab.locator('.map a', { hasText: 'catalog' }).click()
  await tab.getByRole('heading', { name: 'Map: catalog' }).waitFor()
  assert.equal(await tab.locator('tbody tr').count(), await row(tab, 'catalog').count())
})

test('the reason of a refusal stays until the next click, also on a page that updates itself', async t => {
  const tab = await open(t, 'service?name=checkout')
  const body = '<main id="main"><p role="alert">refused by this test</p></main>'
  await tab.route('**/ui/instance', route => route.fulfill({ status: 409, contentType: 'text/html', body }))
  await row(tab, '10.4.6.10:8080').getByRole('button', { name: 'Enable' }).click()
  const reason = tab.getByText('refused by this test')
  await reason.waitFor()
  // The second request begins when the page shows the answer to the first one.
  for (let request = 0; request < 2; request++) await tab.waitForRequest(/service\?name=checkout$/)
  assert.equal(await reason.isVisible(), true)
  await tab.getByRole('heading', { name: 'checkout' }).click()
  await reason.waitFor({ state: 'hidden' })
})

test('everything works without JavaScript', async t => {
  const tab = await open(t, 'services', { javaScriptEnabled: false })
  await tab.getByRole('searchbox').fill('10.4.14.11')
  await tab.getByRole('button', { name: 'Search' }).click()
  assert.equal(await tab.locator('tbody tr').count(), 1)
  await tab.getByRole('link', { name: 'mail', exact: true }).click()
  await row(tab, '10.4.14.11').getByRole('link', { name: 'Edit…' }).click()
  await tab.getByRole('spinbutton').fill('2.5')
  await tab.getByRole('textbox').fill('version=5\nzone=b')
  await tab.getByRole('button', { name: 'Save' }).click()
  assert.match(await row(tab, '10.4.14.11').innerText(), /2\.5\s+ephemeral\s.*version=5\s+zone=b/s)
})

test('rows follow what is typed, and back, forward and reload show the same', async t => {
  const tab = await open(t, 'services')
  await tab.getByRole('link', { name: /healthy/ }).first().click()
  await tab.getByRole('searchbox').pressSequentially('inv')
  await until('two rows are left', async () => await tab.locator('tbody tr').count() === 2)
  const address = tab.url()
  await tab.getByRole('link', { name: 'invoices' }).click()
  await row(tab, '10.4.13.10').waitFor()
  await tab.goBack()
  await tab.goForward()
  await row(tab, '10.4.13.10').waitFor()
  await tab.goBack()
  assert.equal(tab.url(), address)
  assert.equal(await tab.locator('tbody tr').count(), 2)
  await tab.reload()
  assert.equal(await tab.locator('tbody tr').count(), 2)
  assert.equal(await tab.getByRole('searchbox').inputValue(), 'inv')
  const copied = await tab.context().newPage()
  await copied.goto(address.replace(`:${port}/`, `:${port + 10}/`))
  await until('another node shows the same', async () => await copied.locator('tbody tr').count() === 2)
})

test('after a link to other rows, the search and the options belong to them', async t => {
  const tab = await open(t, 'services')
  await tab.getByRole('searchbox').fill('no-such-service')
  await tab.getByRole('link', { name: 'Show all services' }).click()
  await row(tab, 'catalog').waitFor()
  await until('the search is empty', async () => await tab.getByRole('searchbox').inputValue() === '')
  await tab.getByRole('link', { name: /^healthy/ }).click()
  const own = 'services?is=healthy'
  await until('the options lead back to these rows', async () => await tab.locator('#options [name=to]').getAttribute('value') === own)
  assert.equal(await tab.locator('#show').getAttribute('href'), own)
})

test('a trace is found by its error, and the map shows the call that has failed', async t => {
  const tab = await open(t, 'traces')
  await tab.getByRole('main').getByRole('searchbox').fill('error=timeout')
  await until('one trace is left', async () => await tab.locator('tbody tr').count() === 1)
  await tab.getByRole('link', { name: 'web get /find' }).click()
  await tab.locator('summary', { hasText: 'ask' }).getByText('failed timeout').click()
  await tab.getByText('at find').waitFor()
  const [stack, list] = await Promise.all([tab.getByText('at find'), tab.locator('.spans')].map(it => it.boundingBox()))
  assert.ok(stack.width > 0.9 * list.width, 'the details have the whole width')
  await accessible(tab)
  assert.deepEqual(await tab.locator('.axis text').allTextContents(), ['0', '20.0 ms', '40.0 ms', '60.0 ms', '80.0 ms'])
  const [file] = await Promise.all([tab.waitForEvent('download'), tab.getByRole('link', { name: 'Download JSON' }).click()])
  assert.equal(JSON.parse(readFileSync(await file.path(), 'utf8')).length, 2)
  await tab.goto(page('map?name=search'))
  await row(tab, 'failed: 1').waitFor()
})

test('a list of traces that is cut says so, and leads to the slowest call', async t => {
  const span = (id, age, duration) => ({ traceId: id.toString(16), id: '1', name: `took-${duration}`, timestamp: (Date.now() - age) * 1000, duration, localEndpoint: { serviceName: 'crowd' } })
  const spans = [span(999, 60_000, 900_000), ...Array.from({ length: 100 }, (_, number) => span(1000 + number, 1000, 2000))]
  assert.equal((await fetch(`http://127.0.0.1:${port}/api/v2/spans`, { method: 'POST', body: JSON.stringify(spans) })).status, 202)
  const tab = await open(t, 'traces?service=crowd')
  await tab.getByText('Only the newest 100 traces are shown.').waitFor()
  assert.equal(await row(tab, 'took-900000').count(), 0)
  await tab.getByRole('link', { name: 'Show slower ones' }).click()
  await row(tab, 'took-900000').waitFor()
})

test('the statistics of the demo lead to the traces of one operation', async t => {
  const tab = await open(t, 'statistics')
  await until('the demo has traces', async () => await tab.reload() && await row(tab, 'payments').count() === 1)
  await tab.getByRole('link', { name: 'web', exact: true }).click()
  await row(tab, 'post /checkout').getByRole('link', { name: '%' }).click()
  await row(tab, 'failed').first().waitFor()
  await tab.getByRole('main').getByRole('searchbox').fill('')
  await tab.getByLabel('Operation').selectOption('get /find')
  await until('one trace is left', async () => await tab.locator('tbody tr').count() === 1)
})

// Starts a cluster of one node, and returns the address of its console.
async function startAlone(t, ...settings) {
  const own = await freePort(), base = `http://127.0.0.1:${own}`
  const options = ['--listen', `127.0.0.1:${own}`, '--data-dir', mkdtempSync(join(folder, 'alone-')), ...settings.map(it => `--set=${it}`)]
  const node = spawn(MUSTER, ['server', ...options], { stdio: 'ignore' })
  t.after(async () => node.kill('SIGINT') && await once(node, 'exit'))
  await until('there is an administrator', () => hasAdministrator(base, 'test-password'))
  return `${base}/nacos/ui/`
}

test('two clusters on one host show their names, and each keeps its login', async t => {
  const prod = await startAlone(t, 'access.mode=enforced', 'console.name=production', 'console.colour=red')
  const trial = await startAlone(t, 'access.mode=enforced', 'cluster_name=trial')
  const tab = await browser.newPage({ locale: 'en-US' })
  t.after(() => tab.close())
  tab.setDefaultTimeout(LONG)
  for (const [ui, name] of [[prod, 'production'], [trial, 'trial']]) {
    await tab.goto(`${ui}sign-in`)
    await tab.getByRole('banner').getByText(name).waitFor()
    await tab.getByLabel('User').fill('nacos')
    await tab.getByLabel('Password').fill('test-password')
    await tab.getByRole('button', { name: 'Sign in' }).click()
    await tab.waitForURL(`${ui}services`)
    assert.equal(await tab.title(), `${name} · Services · muster`)
  }
  assert.equal((await tab.goto(`${prod}namespaces`)).status(), 200)
  await tab.getByRole('link', { name: 'New namespace…' }).click()
  assert.equal(await tab.getByRole('dialog').getByText('production').evaluate(it => window.getComputedStyle(it).backgroundColor), 'rgb(195, 33, 46)')
  await accessible(tab)
  if (SCREENSHOTS) await tab.screenshot({ path: join(SCREENSHOTS, 'named-cluster.png') })
  await tab.keyboard.press('Escape')
  await tab.getByRole('button', { name: 'nacos' }).click()
  await tab.getByRole('button', { name: 'Sign out' }).click()
  await tab.getByLabel('User').waitFor()
  assert.equal((await tab.goto(`${trial}nodes`)).status(), 200)
})

test('tables use a wide screen, long names break no short words, and namespaces sort by name', async t => {
  const ui = await startAlone(t), name = 'com.acme.platform.settlement.reconciliation.api.facade.MerchantSettlementReconciliationQueryFacade'
  const post = async (path, form) => assert.ok((await fetch(`${ui}../v1/${path}`, { method: 'POST', body: new URLSearchParams(form) })).ok, path)
  const service = `providers:${name}:1.0.0:settlement`
  const metadata = JSON.stringify({ ...JSON.parse(decodeURIComponent(LASTING)), interface: name, path: name, side: 'provider' })
  for (const serviceName of [service, 'orders']) await post('ns/instance', { serviceName, ip: '127.0.0.2', port: 20880, metadata })
  await post('cs/configs', { dataId: `${name}:1.0.0:settlement:provider:merchant-settlement`, group: 'dubbo', content: '{}' })
  await post('cs/configs', { dataId: 'orders.yaml', group: 'DEFAULT_GROUP', appName: 'checkoutservice', content: 'a: 1' })
  for (const [customNamespaceId, namespaceName] of [['1', 'Zoo'], ['2', 'alpha']]) await post('console/namespaces', { customNamespaceId, namespaceName })
  const tab = await browser.newPage({ locale: 'en-US' })
  t.after(() => tab.close())
  const brokenWords = table => {
    const texts = [...table.querySelectorAll('tbody *')].flatMap(it => [...it.childNodes]).filter(it => it.nodeName === '#text')
    return texts.flatMap(text => [...text.data.matchAll(/(?<!\S)[a-z_]{1,16}(?!\S)/gi)].filter(word => {
      const range = document.createRange()
      range.setStart(text, word.index)
      range.setEnd(text, word.index + word[0].length)
      return range.getClientRects().length > 1
    }).map(([word]) => word))
  }
  const wrong = []
  for (const width of [1920, 1280, 1000, 700, 320]) {
    await tab.setViewportSize({ width, height: 450 })
    for (const path of ['services', 'configs', 'changes', 'address?host=127.0.0.2', `service?name=${service}`]) {
      await tab.goto(ui + path)
      const table = tab.locator('table').first(), box = await table.boundingBox(), place = `${path.split('?')[0]}-${width}`
      if (SCREENSHOTS) await tab.screenshot({ path: join(SCREENSHOTS, `dubbo-${place}.png`) })
      if (box.width < width - 60 || box.x + box.width > width) wrong.push(`${place}: ${box.width} px`)
      if (width > 320) wrong.push(...(await table.evaluate(brokenWords)).map(word => `${place}: ${word}`))
    }
  }
  assert.deepEqual(wrong, [])
  await tab.goto(`${ui}namespaces`)
  for (const list of ['#ns option', 'tbody th']) assert.deepEqual(await tab.locator(list).allTextContents(), ['public', 'alpha', 'Zoo'])
})

test('the actions of different rows have different names for screen readers', async t => {
  const tab = await open(t, PAGES[0])
  for (const path of ['service?name=search', 'configs', 'namespaces', 'nodes', 'switches']) {
    await tab.goto(page(path))
    const names = await tab.locator('tbody :is(.btn, button)').evaluateAll(all => all.map(it => it.ariaLabel ?? it.textContent))
    assert.ok(names.length > 0 && new Set(names).size === names.length, `${path}: ${names}`)
  }
})

// The first call creates the administrator.
async function openAsAdministrator(t) {
  await hasAdministrator(`http://127.0.0.1:${port}`, 'test-password')
  const tab = await open(t, 'sign-in?to=access')
  await tab.getByLabel('User').fill('nacos')
  await tab.getByLabel('Password').fill('test-password')
  await tab.getByRole('button', { name: 'Sign in' }).click()
  await tab.getByRole('link', { name: 'New user…' }).waitFor()
  return tab
}

test('an administrator signs in, and gives somebody a role with a permission', async t => {
  const tab = await openAsAdministrator(t)
  await tab.getByRole('link', { name: 'New user…' }).click()
  const dialog = tab.getByRole('dialog')
  await dialog.getByLabel('User').fill('anna')
  await dialog.getByLabel('Password').fill('another-password')
  await dialog.getByLabel('Other roles').fill('shop')
  await dialog.getByRole('button', { name: 'Save' }).click()
  await row(tab, 'anna').waitFor()
  await accessible(tab)
  await tab.getByRole('link', { name: 'Roles', exact: true }).click()
  await row(tab, 'shop').getByRole('link', { name: 'Edit…' }).click()
  await dialog.getByRole('combobox', { name: 'Allows' }).selectOption('read')
  await dialog.getByRole('button', { name: 'Save' }).click()
  await tab.getByRole('cell', { name: /public ?Services and configurations · read/ }).waitFor()
  await tab.getByRole('link', { name: 'New role…' }).click()
  await dialog.getByLabel('Role', { exact: true }).fill('ops')
  await dialog.getByRole('combobox', { name: 'Kind' }).selectOption('Configurations')
  await dialog.getByRole('button', { name: 'Add a permission' }).click()
  await dialog.getByRole('combobox', { name: 'Kind' }).last().selectOption('cluster')
  await accessible(tab)
  await dialog.getByRole('button', { name: 'Save' }).click()
  await tab.getByRole('cell', { name: /public ?Configurations · read Nodes, switches and traces · read/ }).waitFor()
  await tab.getByRole('link', { name: 'OAuth2 clients' }).click()
  await tab.getByRole('link', { name: 'New client…' }).click()
  await dialog.getByLabel('Client').fill('portal')
  await dialog.getByRole('checkbox', { name: 'shop' }).check()
  await dialog.getByRole('button', { name: 'Save' }).click()
  await dialog.getByText('Copy it now').waitFor()
  await dialog.getByRole('link', { name: 'Close' }).click()
  await row(tab, 'portal').waitFor()
  await tab.getByRole('link', { name: 'Tokens', exact: true }).click()
  await tab.getByText('Nothing found').waitFor()
  await accessible(tab)
  await tab.getByRole('link', { name: 'Events' }).click()
  await row(tab, 'create user anna').waitFor()
  await accessible(tab)
})

test('people sign in at an identity provider through any node, and a local administrator while it is down', async t => {
  const own = await freePort(), secret = 'a+secret/of:the console', data = join(folder, 'provider')
  // The login begins at the first node, comes back to the second, and is used at the third.
  let delay
  const balancer = await startBalancer(async path => {
    await delay?.(path)
    return own + (path.includes('/sign-in-with') ? 0 : path.includes('/sign-in-callback') ? 10 : 20)
  })
  const ui = `${balancer.url}/nacos/ui/`, provider = await startProvider(secret, `${ui}sign-in-callback`)
  writeFileSync(join(folder, 'secret'), secret)
  const issuer = `url="${provider.url}",name="Acme",client_id="console",client_secret_file="${folder}/secret",console_url="${ui}",`
    + 'scopes=["openid","profile","groups"],roles=["groups=platform -> ROLE_ADMIN"]'
  const options = ['--base-port', own, '--data-dir', data, '--set', 'access.mode=enforced', '--set', `access.issuers=[{${issuer}}]`]
  // Without the proxies of this machine.
  const nodes = spawn(MUSTER, ['dev', ...options], { stdio: 'ignore', env: { MUSTER_EGRESS__ALLOWED: process.env.MUSTER_EGRESS__ALLOWED } })
  t.after(async () => {
    for (const server of [balancer, provider]) server.stop()
    if (nodes.kill('SIGINT')) await once(nodes, 'exit')
  })
  for (const node of [0, 10, 20]) await until('a node is ready', async () => (await fetch(`http://127.0.0.1:${own + node}/health/ready`)).ok)
  await until('there is an administrator', () => hasAdministrator(`http://127.0.0.1:${own}`, 'local'))

  const visit = async path => {
    const context = await browser.newContext({ locale: 'en-US' })
    t.after(() => context.close())
    context.setDefaultTimeout(LONG)
    // The pages of the provider ask for a font.
    await context.route(url => !url.hostname.startsWith('127.'), route => route.abort())
    const tab = await context.newPage()
    await tab.goto(ui + path, { waitUntil: 'commit' })
    return tab
  }

  const tab = await visit('access?tab=roles')
  await tab.getByRole('link', { name: 'Sign in with Acme' }).waitFor()
  await accessible(tab)
  if (SCREENSHOTS) await tab.screenshot({ path: join(SCREENSHOTS, 'sign-in-with-provider.png') })
  const callback = tab.waitForRequest(/\/sign-in-callback\?/)
  await signIn(tab, 'platform')
  const withPage = async error => assert.fail(`${error.message}\n${tab.url()} says: ${await tab.locator('body').innerText()}`)
  await tab.waitForURL(`${ui}access?tab=roles`).catch(withPage)
  const session = (await tab.context().cookies(ui)).find(({ name }) => name === 'muster_session')
  const status = async () => (await fetch(`http://127.0.0.1:${own}/nacos/ui/nodes`, { headers: { cookie: `muster_session=${session.value}` } })).status
  await until('the login counts at another node', async () => await status() === 200)
  await tab.getByRole('button', { name: 'platform@acme' }).click()
  // The next page comes so late that the live one learns first of the end of the login.
  let refreshes = 0
  delay = async path => {
    const before = refreshes += path.includes('/access')
    if (path.endsWith('/services')) await until('the live page has asked twice', async () => refreshes >= before + 2)
  }
  await tab.getByRole('button', { name: 'Sign out' }).click()
  await tab.getByRole('link', { name: 'Sign in with Acme' }).waitFor()
  assert.doesNotMatch(tab.url(), /access/)
  delay = null
  await until('a copy of the cookie is refused', async () => await status() === 403)

  const other = await visit((await callback).url().slice(ui.length))
  await other.getByRole('alert').getByText('this browser has not begun this login').waitFor()
  await signIn(other, 'guest')
  await other.getByRole('alert').getByText('your account has no role here').waitFor()

  const misled = await visit(`sign-in?to=${provider.url}/elsewhere`)
  await signIn(misled, 'platform')
  await misled.waitForURL(`${ui}services`)

  provider.stop()
  const local = await visit('sign-in?to=nodes')
  await local.getByLabel('User', { exact: true }).fill('nacos')
  await local.getByLabel('Password').fill('local')
  await local.getByRole('button', { name: 'Sign in' }).click()
  await local.waitForURL(`${ui}nodes`)
  await misled.getByRole('link', { name: 'Nodes', exact: true }).click()
  await misled.waitForURL(`${ui}nodes`)
  const logs = readdirSync(data, { recursive: true }).filter(name => name.endsWith('.log')).map(name => readFileSync(join(data, name), 'utf8'))
  assert.ok(logs.length >= 3 && logs.every(log => !log.includes('secret/of') && !log.includes('secret%2Fof')))
})

test('the pages for administrators are accessible in Chinese, too', async t => {
  const storageState = await (await openAsAdministrator(t)).context().storageState()
  const tab = await open(t, 'access', { storageState, locale: 'zh-CN', colorScheme: 'dark' })
  for (const path of ACCESS_PAGES) {
    assert.equal((await tab.goto(page(path))).status(), 200, path)
    assert.equal(await tab.locator('html').getAttribute('lang'), 'zh', path)
    await accessible(tab)
  }
})

test('a service is found and opened with the keyboard only', async t => {
  const tab = await open(t, 'services')
  await tab.keyboard.press('/')
  await tab.keyboard.type('sessions')
  await until('one row is left', async () => await tab.locator('tbody tr').count() === 1)
  await tab.keyboard.press('Tab')
  await tab.evaluate(() => document.activeElement.blur())
  await tab.keyboard.press('j')
  await tab.keyboard.press('Enter')
  await row(tab, '10.4.18.10').waitFor()
  await tab.keyboard.press('g')
  await tab.keyboard.press('n')
  await tab.waitForURL('**/nodes')
})

test('an instance is disabled and enabled with the keyboard only', async t => {
  const tab = await open(t, 'service?name=reviews')
  const goTo = async text => {
    for (let steps = 0; steps < 100; steps++) {
      if (await tab.evaluate(() => document.activeElement.textContent.trim()) === text) return tab.keyboard.press('Enter')
      await tab.keyboard.press('Tab')
    }
    assert.fail(`the Tab key does not lead to ${text}`)
  }
  await tab.keyboard.press('j')
  await goTo('Disable…')
  await tab.getByRole('dialog').waitFor()
  await goTo('Disable')
  await tab.getByRole('heading', { name: /^Safe to stop/ }).waitFor()
  await goTo('reviews')
  await row(tab, 'disabled').waitFor()
  await tab.keyboard.press('j')
  await goTo('Enable')
  await until('both are healthy', async () => await tab.locator('tbody .state.well').count() === 2)
  await until('the focus stays in the row', async () => await tab.evaluate(() => document.activeElement.textContent.trim()) === 'Disable…')
})

test('a row keeps the focus and its place while others come', async t => {
  const tab = await open(t, 'services')
  await tab.getByRole('link', { name: 'reviews', exact: true }).focus()
  const place = () => tab.evaluate(() => [...document.querySelectorAll('tbody tr')].findIndex(row => row.contains(document.activeElement)))
  const before = await place()
  assert.notEqual(before, -1)
  const instances = Array.from({ length: 100 }, (_, number) => `/v1/ns/instance?serviceName=a-new&ip=10.9.8.${number}&port=80`)
  await Promise.all(instances.map((instance, number) => api(number % 3, instance, 'POST')))
  await tab.getByRole('status').getByRole('link', { name: 'show' }).waitFor()
  assert.equal(await place(), before)
  await Promise.all(instances.map((instance, number) => api(number % 3, instance, 'DELETE')))
})

test('a row keeps the focus and its place while 500 services change in each second', async t => {
  // Every second service is disabled and comes first, then the others do.
  const instance = number => `/v1/ns/instance?namespaceId=busy&serviceName=busy-${100 + number % 100}&ip=10.9.7.1&port=80&metadata=${LASTING}`
  const change = number => send(number % 3, `${instance(number)}&enabled=${(number + Math.floor(number / 100)) % 2 === 0}`)
  await Promise.all(Array.from({ length: 100 }, (_, number) => change(number)))
  const tab = await open(t, 'services?ns=busy')
  await until('all services are listed', async () => await tab.locator('tbody tr').count() === 100)
  const link = await tab.getByRole('link', { name: 'busy-150', exact: true }).elementHandle()
  await link.focus()
  const place = () => link.evaluate(link => {
    const rows = [...document.querySelectorAll('tbody tr')]
    return { row: rows.indexOf(link.closest('tr')), hasFocus: link === document.activeElement }
  })
  const before = await place()
  assert.equal(before.hasFocus, true)
  let answers = 0
  tab.on('response', answer => { if (answer.url().endsWith('ns=busy') && answer.status() === 200) answers++ })
  const rate = await keepChanging(50, change, () => answers >= 5 || t.signal.aborted)
  assert.deepEqual(await place(), before)
  t.diagnostic(`${rate.toFixed(0)} changes in each second`)
  await Promise.all(Array.from({ length: 100 }, (_, number) => api(number % 3, instance(number), 'DELETE')))
})

test('seven tabs of one browser are up to date at the same time', async t => {
  const tab = await open(t, 'services?q=of-seven')
  const others = await Promise.all(Array.from({ length: 6 }, () => tab.context().newPage()))
  for (const other of others) await other.goto(tab.url())
  const instance = instanceOf('of-seven')
  await api(1, instance, 'POST')
  for (const each of [tab, ...others]) {
    await each.bringToFront()
    await row(each, 'of-seven').waitFor()
  }
  await api(1, instance, 'DELETE')
})

test('a page says that it gets no answers any more, and continues when it does', async t => {
  const tab = await open(t, 'services?q=meanwhile')
  const says = name => tab.getByRole('button', { name, exact: true }).waitFor()
  await says('Live')
  await tab.context().setOffline(true)
  await says('Not live')
  const instance = instanceOf('meanwhile')
  await api(1, instance, 'POST')
  await tab.context().setOffline(false)
  await says('Live')
  await row(tab, 'meanwhile').waitFor()
  await api(1, instance, 'DELETE')
})

test('rows stay while a proxy in front of the node answers with errors', async t => {
  const tab = await open(t, 'services?q=web'), list = /\/ui\/services/
  const says = name => tab.getByRole('button', { name, exact: true }).waitFor()
  await says('Live')
  await tab.route(list, route => route.fulfill({ status: 502, contentType: 'text/html', body: '<h1>Bad Gateway</h1>' }))
  await says('Not live')
  await row(tab, 'web').first().waitFor()
  await tab.unroute(list)
  await says('Live')
})

test('a node stops although a page is open, and the page has the newest rows when the node is back', async t => {
  const own = await freePort(), server = `http://127.0.0.1:${own}/nacos`, address = `${server}/ui/services`
  const options = ['--listen', `127.0.0.1:${own}`, '--data-dir', join(folder, 'alone'), '--end-with-stdin']
  let node
  const start = async () => {
    node = spawn(MUSTER, ['server', ...options], { stdio: ['pipe', 'ignore', 'ignore'] })
    await until('the node answers', async () => (await fetch(address)).ok)
  }
  const stop = async signal => {
    node.kill(signal)
    await until('the node has stopped', async () => node.exitCode !== null || node.signalCode !== null)
  }
  t.after(() => stop('SIGKILL'))
  await start()
  const context = await browser.newContext({ locale: 'en-US' })
  t.after(() => context.close())
  context.setDefaultTimeout(LONG)
  const tab = await context.newPage()
  await tab.goto(address)
  const says = name => tab.getByRole('button', { name, exact: true }).waitFor()
  await says('Live')
  for (const [signal, code] of [['SIGTERM', 0], ['SIGKILL', null]]) {
    const begun = performance.now()
    await stop(signal)
    assert.equal(node.exitCode, code)
    t.diagnostic(`${signal} ended the node within ${(performance.now() - begun).toFixed(0)} ms`)
    await says('Not live')
    await start()
    const service = `after-${signal}`
    await until('it registers an instance', async () => (await fetch(server + instanceOf(service), { method: 'POST' })).ok)
    await row(tab, service).waitFor()
    await says('Live')
  }
})

test('a change at another node is shown at once, and rows do not move away from the pointer', async t => {
  const tab = await open(t, 'services?q=web')
  await row(tab, 'web').hover()
  const instance = instanceOf('a-web')
  await api(1, instance, 'POST')
  await tab.getByRole('status').getByRole('link', { name: 'show' }).click()
  await row(tab, 'a-web').waitFor()
  await api(2, instance, 'DELETE')
})

const configUrl = id => `http://127.0.0.1:${port}/nacos/v1/cs/configs?group=DEFAULT_GROUP&dataId=${id}`
const stored = async id => (await fetch(configUrl(id))).text()
async function publish(id, content) {
  const answer = await fetch(configUrl(id), { method: 'POST', body: new URLSearchParams({ content, type: id.split('.').pop() }) })
  assert.equal(await answer.text(), 'true')
}
const press = (tab, name) => tab.getByRole('button', { name, exact: true }).last().click()
async function append(tab, text) {
  await tab.locator('.cm-content').press('Control+End')
  await tab.keyboard.insertText(text)
}

test('a configuration is edited with highlighting, reviewed with masked secrets, keeps its CRLF, and is rolled back', async t => {
  const first = '\r\nport: 80\r\npassword: old-secret\r\n'
  await publish('crlf.yaml', first)
  const tab = await open(t, 'edit-config?id=crlf.yaml'), review = tab.locator('#review')
  const colourOf = text => tab.locator('.cm-line span', { hasText: text }).evaluate(word => getComputedStyle(word).color)
  assert.notEqual(await colourOf('port'), await colourOf('80'))
  await append(tab, 'hosts: [a')
  await press(tab, 'Review changes')
  await review.getByText(/Syntax error in line \d, column \d/).waitFor()
  await review.getByRole('button', { name: 'Publish anyway' }).waitFor()
  assert.doesNotMatch(await review.innerText(), /old-secret/)
  await accessible(tab)
  await press(tab, 'Show secrets')
  await review.getByText('old-secret').first().waitFor()
  await append(tab, ']\n')
  await press(tab, 'Publish anyway')
  await review.getByText('Nothing was written').waitFor()
  await press(tab, 'Publish')
  await tab.getByRole('link', { name: 'History' }).click()
  assert.equal(await stored('crlf.yaml'), `${first}hosts: [a]\r\n`)
  await row(tab, 'Version 1').getByRole('link', { name: 'Roll back Version 1' }).click()
  await press(tab, 'Roll back')
  await row(tab, 'Version 3').waitFor()
  assert.equal(await stored('crlf.yaml'), first)
})

test('several lines that are inserted at once into a long content change no other line', async t => {
  const long = Array.from({ length: 100 }, (_, number) => `key${number}: 1`).join('\n')
  await publish('long.yaml', long)
  const tab = await open(t, 'edit-config?id=long.yaml')
  await tab.locator('.cm-content').press('Control+End')
  await tab.locator('.cm-line', { hasText: 'key99' }).waitFor()
  await tab.keyboard.insertText('\na: 1\nb: 2\n')
  assert.equal(await tab.locator('textarea').inputValue(), `${long}\na: 1\nb: 2\n`)
})

test('the second of two editors sees the change of the first, and keeps its text', async t => {
  await publish('two.properties', 'a=1\n')
  const tab = await open(t, 'edit-config?id=two.properties')
  await append(tab, 'mine=1')
  await press(tab, 'Review changes')
  await tab.getByRole('heading', { name: 'What you publish' }).waitFor()
  await publish('two.properties', 'a=1\ntheirs=1\n')
  await press(tab, 'Publish')
  await tab.locator('.plus', { hasText: 'theirs=1' }).waitFor()
  assert.match(await tab.locator('.cm-content').innerText(), /mine=1/)
  assert.equal(await stored('two.properties'), 'a=1\ntheirs=1\n')
  // The second half of a double click lands on this button.
  const refused = tab.waitForResponse(answer => answer.request().method() === 'POST' && answer.url().includes('edit-config'))
  await press(tab, 'Publish anyway')
  assert.deepEqual([(await refused).status(), await stored('two.properties')], [409, 'a=1\ntheirs=1\n'])
  await tab.getByLabel('Replace their changes').check()
  await press(tab, 'Publish anyway')
  await tab.getByRole('link', { name: 'History' }).waitFor()
  assert.equal(await stored('two.properties'), 'a=1\nmine=1')
})

test('the header names the namespace of the editor, also after its visitor has decided to stay', async t => {
  await publish('stay.properties', 'a=1\n')
  const tab = await open(t, 'edit-config?id=stay.properties'), header = tab.locator('#ns'), own = await header.inputValue()
  await append(tab, 'mine=1')
  const asked = new Promise(resolve => tab.once('dialog', dialog => resolve(dialog.dismiss())))
  await header.selectOption({ index: 1 })
  await asked
  assert.equal(await header.inputValue(), own)
})

test('a configuration is created without JavaScript', async t => {
  const tab = await open(t, 'edit-config', { javaScriptEnabled: false })
  await tab.getByLabel('Data ID').fill('plain.json')
  await tab.getByRole('textbox', { name: 'Content' }).fill('{\n"a": 1}')
  await press(tab, 'Review changes')
  await press(tab, 'Publish')
  await tab.locator('pre', { hasText: '"a": 1' }).waitFor()
  assert.equal(await stored('plain.json'), '{\n"a": 1}')
})

test('a rollout reaches a share of the clients, then all of them', async t => {
  const tab = await open(t, 'config?id=catalog.properties')
  await tab.getByText('6 of 6 clients have this version').waitFor()
  await tab.getByRole('link', { name: 'Edit', exact: true }).click()
  await append(tab, 'staged=true')
  await tab.getByLabel('Publish to').selectOption('share')
  await tab.getByLabel('Which ones').fill('0')
  await press(tab, 'Review changes')
  await press(tab, 'Publish')
  await tab.getByRole('link', { name: 'Change clients…' }).click()
  await tab.getByLabel('Which ones').fill('100')
  await press(tab, 'Save')
  await tab.locator('#grays').getByText('6 of 6 clients have this version').waitFor()
  await tab.getByRole('link', { name: 'Publish to all…' }).click()
  await press(tab, 'Publish to all')
  await tab.locator('.cm-line', { hasText: 'staged=true' }).waitFor()
  assert.equal(await tab.locator('#grays .gray').count(), 0)
})

test('an export is imported into another namespace after a preview', async t => {
  const tab = await open(t, 'configs?q=gateway.json')
  await tab.getByRole('checkbox', { name: 'Select gateway.json' }).check()
  const [download] = await Promise.all([tab.waitForEvent('download'), press(tab, 'Export')])
  await tab.goto(page('import-configs?ns=imported'))
  await tab.getByLabel(/^File/).setInputFiles(await download.path())
  await press(tab, 'Preview')
  await tab.locator('.plan li', { hasText: 'gateway.json' }).getByText('new', { exact: true }).waitFor()
  await accessible(tab)
  await press(tab, 'Import')
  await tab.getByText('Configurations written: 1').waitFor()
  await row(tab, 'gateway.json').waitFor()
})

test('a chosen namespace stays chosen, also if the preview offers others before it', async t => {
  const publish = tenant => send(0, `/v1/cs/configs?tenant=${tenant}&group=G&dataId=of-${tenant}&content=1`)
  for (const tenant of ['x-dev', 'x-prod', 'x-test']) await publish(tenant)
  const tab = await open(t, 'clone-configs?ns=x-dev&key=G/of-x-dev'), into = tab.getByLabel('Into namespace')
  await into.selectOption('x-test')
  await publish('x-new')
  await press(tab, 'Preview')
  await tab.locator('.plan li', { hasText: 'x-test / G' }).waitFor()
  assert.equal(await into.inputValue(), 'x-test')
  await press(tab, 'Clone')
  await tab.getByText('Configurations written: 1').waitFor()
  await row(tab, 'of-x-test').waitFor()
})

test('two of three new keys go to another namespace, one with another value, exactly as previewed', async t => {
  const config = tenant => `/v1/cs/configs?tenant=${tenant}&group=G&dataId=shop.yaml`
  const publish = (tenant, content) => send(0, `${config(tenant)}&content=${encodeURIComponent(content)}`)
  await publish('k-test', 'db:\n  url: test\n  # per node\n  pool: 5\n  password: hush\nhosts:\n  - a\n  - b\n')
  await publish('k-prod', 'db:\r\n    url: prod # ours\r\nold: 1\r\n')
  const tab = await open(t, 'compare-configs?ns=k-test&with=k-prod')
  await row(tab, 'keys that k-prod lacks: 3').getByRole('link', { name: /^Keys/ }).click()
  for (const name of [/db\.pool/, /hosts/]) await tab.getByRole('checkbox', { name }).check()
  await tab.getByLabel('Value of db.pool').fill('a: b')
  await press(tab, 'Preview')
  await tab.locator('#review').getByText('db.pool is not one value').waitFor()
  await tab.getByLabel('Value of db.pool').fill('50')
  await press(tab, 'Preview')
  await tab.locator('.diff').waitFor()
  const previewed = await tab.locator('.diff :is(.same, .plus) td:last-child').allTextContents()
  assert.deepEqual(previewed, ['db:', '    url: prod # ours', '    # per node', '    pool: 50', 'hosts:', '  - a', '  - b', 'old: 1'])
  assert.doesNotMatch(await tab.content(), /hush/)
  await accessible(tab)
  await press(tab, 'Publish')
  await tab.getByText('Configurations written: 1').waitFor()
  assert.equal(await (await api(0, config('k-prod'))).text(), previewed.map(line => `${line}\r\n`).join(''))
})

test('bookmarks of configurations in the console of Nacos lead to the right pages', async t => {
  const tab = await open(t, 'sign-in')
  const follow = bookmark => tab.goto(page(`../#/${bookmark}`), { waitUntil: 'commit' })
  await follow('configeditor?serverId=center&dataId=orders.yaml&group=DEFAULT_GROUP&namespace=')
  await tab.getByRole('heading', { name: 'Edit orders.yaml' }).waitFor()
  await follow('configurationManagement?dataId=&group=&appName=&namespace=test')
  await tab.waitForURL(/configs\?ns=test/)
  await row(tab, 'orders.yaml').waitFor()
})

test('every page has the namespace and the search at the same place, and both stay with the section', async t => {
  const tab = await open(t, 'services'), header = tab.getByRole('banner')
  const places = () => Promise.all([header.getByLabel('Namespace'), header.getByRole('searchbox')].map(it => it.boundingBox()))
  const first = await places()
  for (const path of ['service?name=search', 'configs', 'config?id=orders.yaml', 'changes', 'map', 'traces', 'nodes']) {
    await tab.goto(page(path))
    assert.deepEqual(await places(), first, path)
  }
  await tab.goto(page('config?id=orders.yaml'))
  await header.getByLabel('Namespace').selectOption('test')
  await tab.waitForURL(/configs\?ns=test/)
  await row(tab, 'orders.yaml').getByRole('link', { name: 'orders.yaml', exact: true }).click()
  await tab.waitForURL(/config\?ns=test/)
  await header.getByRole('searchbox').fill('orders')
  await tab.keyboard.press('Enter')
  await tab.waitForURL(/configs\?q=orders&ns=test/)
  await header.getByLabel('Namespace').selectOption('public')
  await tab.waitForURL(/configs\?ns=public&q=orders/)
})

test('times are those of the browser, also after an update, and ages say ago', async t => {
  const tab = await open(t, `trace?id=${TRACE}`, { timezoneId: 'Asia/Shanghai' }), times = tab.locator('main time')
  const inShanghai = async time => `${new Date(await time.getAttribute('datetime')).toLocaleString('sv', { timeZone: 'Asia/Shanghai' })} UTC+08:00`
  assert.equal(await times.first().innerText(), await inShanghai(times.first()))
  assert.match(await times.nth(1).innerText(), /^\d+ (s|min) ago$/)
  await tab.goto(page('configs'))
  await tab.getByRole('searchbox').fill('gateway.json')
  await until('one row is left', async () => await times.count() === 1)
  assert.equal(await times.getAttribute('title'), await inShanghai(times))
})

test('a role shows the names of its namespaces, and loses a permission by a button', async t => {
  await send(0, '/v1/console/namespaces?customNamespaceId=7f3a&namespaceName=Payments')
  const tab = await openAsAdministrator(t), dialog = tab.getByRole('dialog')
  await tab.goto(page('access?tab=roles'))
  await tab.getByRole('link', { name: 'New role…' }).click()
  await dialog.getByLabel('Role', { exact: true }).fill('cashiers')
  await press(tab, 'Add a permission')
  await dialog.getByRole('combobox', { name: 'Namespace' }).last().selectOption('Payments')
  await press(tab, 'Save')
  const permissions = row(tab, 'cashiers').locator('div[title]')
  await permissions.getByText('Payments').waitFor()
  assert.equal(await permissions.count(), 2)
  await row(tab, 'cashiers').getByRole('link', { name: 'Edit…' }).click()
  await dialog.locator('.grant', { has: tab.locator('[value="7f3a"]:checked') }).getByRole('button', { name: 'Remove' }).click()
  await press(tab, 'Save')
  await permissions.getByText('Payments').waitFor({ state: 'detached' })
  assert.equal(await permissions.getAttribute('title'), 'public:*:* r')
})

test('the charts have axes, the map has a legend, and each key has a line in the help', async t => {
  const tab = await open(t, 'nodes')
  assert.match(await tab.locator('.chart').first().innerText(), /0\s+1 h ago\s+30 min ago\s+now$/)
  await tab.goto(page('map'))
  await tab.getByRole('list', { name: 'Legend' }).getByText('calls without a subscription').waitFor()
  await tab.keyboard.press('?')
  assert.equal(await tab.locator('#options dt', { hasText: 'gt' }).locator('+ dd').innerText(), 'Go to Traces')
  await accessible(tab)
})

test('the name of a new namespace is proposed as its id, until another id is typed', async t => {
  const tab = await open(t, 'namespaces'), dialog = tab.getByRole('dialog')
  const [name, id] = ['name', 'id'].map(field => dialog.locator(`[name=${field}]`))
  await tab.getByRole('link', { name: 'New namespace…' }).click()
  await name.pressSequentially('load test')
  assert.equal(await id.inputValue(), 'load-test')
  await name.fill('压测')
  assert.equal(await id.inputValue(), '')
  await id.fill('load')
  await name.fill('Load')
  await press(tab, 'Save')
  assert.equal(await row(tab, 'Load').locator('code').innerText(), 'load')
})

test('a difference is shown side by side on request, also on the next page', async t => {
  await publish('sides.properties', 'a=1\nb=1\nc=1\nd=1\n')
  await publish('sides.properties', 'a=1\nb=2\nnew=2\nc=1\nd=2\n')
  const tab = await open(t, 'config-diff?id=sides.properties&to=2')
  const rowsOf = () => tab.locator('.diff tr:visible td:last-child').evaluateAll(cells => {
    const rows = Map.groupBy(cells, cell => cell.getBoundingClientRect().top)
    return [...rows].sort(([a], [b]) => a - b).map(([, row]) => row.map(cell => cell.textContent.trim()).join(' '))
  })
  assert.deepEqual(await rowsOf(), ['a=1', 'b=1', 'b=2', 'new=2', 'c=1', 'd=1', 'd=2'])
  await tab.getByLabel('Side by side').check()
  await accessible(tab)
  await tab.reload()
  assert.deepEqual(await rowsOf(), ['a=1 a=1', 'b=1 b=2', 'new=2', 'c=1 c=1', 'd=1 d=2'])
})

test('the editor shows a syntax error while one types, and leads to it', async t => {
  await publish('typed.json', '{\n"a": 1\n}')
  const tab = await open(t, 'edit-config?id=typed.json'), mistake = tab.getByRole('button', { name: /^Syntax error in line 4/ })
  await append(tab, '\nx')
  await mistake.waitFor()
  assert.equal(await tab.locator('.cm-line.wrong').innerText(), 'x')
  await accessible(tab)
  await mistake.click()
  await tab.keyboard.press('Delete')
  await mistake.waitFor({ state: 'hidden' })
  assert.equal(await tab.locator('.cm-line.wrong').count(), 0)
  await tab.getByLabel('Format').selectOption('xml')
  await tab.getByRole('button', { name: /^Syntax error/ }).waitFor()
})

test('the editor gets the whole window on request, and keeps its text when it gives it back', async t => {
  await publish('whole.yaml', 'a: 1\n')
  const tab = await open(t, 'edit-config?id=whole.yaml'), editor = tab.locator('.cm-editor'), before = await editor.boundingBox()
  await press(tab, 'Full window')
  assert.deepEqual(await editor.boundingBox(), { x: 0, y: 0, ...tab.viewportSize() })
  await append(tab, 'b: 2')
  await tab.keyboard.press('Escape')
  assert.equal((await editor.boundingBox()).width, before.width)
  assert.equal(await tab.locator('textarea').inputValue(), 'a: 1\nb: 2')
})

test('screenshots of all pages are written', async t => {
  const storageState = await (await openAsAdministrator(t)).context().storageState()
  const sizes = { wide: { width: 1280, height: 800 }, narrow: { width: 360, height: 740 } }
  for (const [size, viewport] of Object.entries(sizes)) {
    for (const colorScheme of ['light', 'dark']) {
      const tab = await open(t, 'services', { viewport, colorScheme, storageState })
      for (const path of [...PAGES, ...ACCESS_PAGES]) {
        await tab.goto(page(path))
        const name = `${path.replace(/[^a-z0-9]+/gi, '-')}-${colorScheme}-${size}.png`
        await tab.screenshot({ path: join(SCREENSHOTS, name), fullPage: true })
      }
    }
  }
}, { skip: !SCREENSHOTS && 'SCREENSHOTS names no folder' })

test('figures of pages with 10,000 services are printed', async t => {
  // As rows of a table in Markdown.
  const record = (what, result, goal) => t.diagnostic(`| ${what} | ${result} | ${goal} |`)
  const register = (name, more = '') => `/v1/ns/instance?namespaceId=many&serviceName=${name}&ip=10.8.0.1&port=80&metadata=${LASTING}${more}`
  let registered = 0
  await Promise.all(Array.from({ length: 64 }, async () => {
    while (registered < 10_000) {
      const number = registered++
      await send(number % 3, register(`svc-${number}`))
    }
  }))
  const measure = async (what, goal, count, run, prepare) => {
    const times = []
    for (let number = 0; number < count; number++) {
      await prepare?.(number)
      const begun = performance.now()
      await run(number)
      times.push(performance.now() - begun)
    }
    times.sort((a, b) => a - b)
    const at = share => times[Math.ceil(count * share) - 1].toFixed(1)
    record(what, `p50 ${at(0.5)} ms, p95 ${at(0.95)} ms, p99 ${at(0.99)} ms`, goal)
  }
  await measure('the list of services', 'p99 ≤ 10 ms', 500, async () => (await fetch(page('services?ns=many'))).text())

  const tab = await open(t, 'services?ns=many')
  const paint = () => tab.evaluate(() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime)
  await until('the page is painted', async () => await paint() > 0)
  const bytes = await tab.evaluate(() => ['navigation', 'resource'].flatMap(type => performance.getEntriesByType(type))
    .reduce((sum, entry) => sum + entry.encodedBodySize, 0))
  record('the first page in a browser', `painted after ${(await paint()).toFixed(0)} ms, ${bytes} bytes`, '≤ 300 ms, ≤ 20,000 bytes')

  // Waits until one row contains this text. The page itself looks at each frame: `waitFor` would look after 270, 770 and 1,270 ms.
  const untilShown = text => tab.evaluate(async text => {
    const isShown = () => [...document.querySelectorAll('tbody tr')].filter(row => row.textContent.includes(text)).length === 1
    while (!isShown()) await new Promise(requestAnimationFrame)
  }, text)
  const search = tab.getByRole('searchbox'), second = tab.locator('tbody tr').nth(1)
  const typing = []
  for (let number = 1000; number < 10_000; number += 450) {
    await search.fill(`svc-${number}`.slice(0, -1))
    await second.waitFor()
    await search.press('End')
    const begun = performance.now()
    await search.press(`${number % 10}`)
    await untilShown('')
    typing.push(performance.now() - begun)
  }
  record('from a key to the rows that it finds', `at most ${Math.max(...typing).toFixed(0)} ms`, '≤ 250 ms')

  await tab.goto(page('services?ns=many&q=new'))
  await measure('from a change at another node to the screen', 'p95 ≤ 1,000 ms', 40, async number => {
    await send(1, register(`new-${number}`))
    await untilShown(`new-${number}`)
  }, number => new Promise(done => setTimeout(done, 20 * number))) // At all times between two requests of the page, which are 800 ms apart.

  const tasks = readdirSync(`/proc/${cluster.pid}/task`)
  const nodes = tasks.flatMap(task => readFileSync(`/proc/${cluster.pid}/task/${task}/children`, 'utf8').split(' ').filter(Boolean))
  const own = nodes.filter(node => readFileSync(`/proc/${node}/cmdline`, 'utf8').split('\0').includes(`127.0.0.1:${port}`))
  assert.equal(own.length, 1)
  // In seconds. The kernel counts hundredths.
  const used = processes => processes.map(process => readFileSync(`/proc/${process}/stat`, 'utf8').split(' '))
    .reduce((sum, stat) => sum + (Number(stat[13]) + Number(stat[14])) / 100, 0)
  let changed = 0
  const change = () => {
    const number = changed++
    return send(number % 3, register(`svc-${number % 10_000}`, `&weight=${2 + number % 7}`))
  }
  // The CPU time of the node that serves the page, and of all nodes, in percent of a core. The time without an open page is measured
  // in between, because the speed of the machine changes.
  const measurePage = async (what, count) => {
    const shares = { open: [0, 0], closed: [0, 0] }, rounds = 5, rates = []
    for (let round = 0; round < rounds; round++) {
      // The second page does not update itself.
      for (const [state, path] of [['open', 'services?ns=many'], ['closed', 'connect']]) {
        await tab.goto(page(path))
        const begun = performance.now(), before = [own, nodes].map(used)
        rates.push(await keepChanging(count, change, () => performance.now() - begun >= 10_000))
        const seconds = (performance.now() - begun) / 1000
        for (const [place, of] of [own, nodes].entries()) shares[state][place] += 100 * (used(of) - before[place]) / seconds / rounds
      }
    }
    const [here, everywhere] = [0, 1].map(place => (shares.open[place] - shares.closed[place]).toFixed(1))
    const rate = Math.round(rates.reduce((sum, rate) => sum + rate) / rates.length)
    const result = `${here} % of a core at its node, ${everywhere} % at all nodes together; ${rate} changes/s`
    record(`CPU time for one open page, ${what}`, result, '≤ 1 %')
  }
  await measurePage('while nothing changes', 0)
  await measurePage('while 1,000 instances change in each second', 100)
}, { skip: !FIGURES && 'FIGURES is not set' })
