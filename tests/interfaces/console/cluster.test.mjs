// No page and no action depends on the node that serves it: the console behind the nginx of the reference deployment, also with nodes down.
// With $SCREENSHOTS, it saves pictures in both languages, themes and sizes.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { after, before, test as runTest } from 'node:test'
import { ADMIN_PASSWORD, fault, HERE, installed, launch, logIn, NODES, press, PROXY, tabOf } from './deployment.mjs'
import { LONG, until } from './rig.mjs'

const { MUSTER, SCREENSHOTS } = process.env
const AXE = readFileSync(installed.resolve('axe-core/axe.min.js'), 'utf8')
const PASSWORD = 'test-password', PHONE = { width: 390, height: 844 }
// The metadata of an ephemeral instance that stays for an hour without beats.
const LASTING = JSON.stringify({ 'preserved.heart.beat.timeout': '3600000', 'preserved.ip.delete.timeout': '3600000' })
const PAGES = [
  'services', 'service?name=orders', 'service?name=orders&tab=subscribers', 'service?name=orders&tab=changes', 'service?name=orders&tab=settings',
  'why?name=orders&address=10.9.0.1:80', 'address?host=10.9.0.1', 'service?name=ledger', `why?name=ledger&address=${HERE}:1`, 'new-instance?name=ledger',
  'changes', 'map', 'namespaces', 'connect', 'configs', 'configs?sort=changed', 'config?id=a.yaml', 'config?id=a.yaml&tab=history',
  'config?id=a.yaml&tab=clients', 'proposals', `listening?q=${HERE}`, 'compare', 'sites', 'migration', 'switches', 'add-node',
  'access', 'access?tab=roles', 'access?tab=clients', 'access?tab=tokens', 'access?tab=events', 'account?kind=user', 'account?kind=user&name=nacos', 'nodes',
]

const test = (name, run) => runTest(name, { timeout: 5 * LONG }, run)
const muster = (...words) => execFileSync(MUSTER, words, { encoding: 'utf8' })
const row = (tab, text) => tab.locator('tbody tr', { hasText: text })
const follow = (tab, name) => tab.getByRole('main').getByRole('link', { name, exact: true }).click()

let browser, admin
async function call(method, path, fields, { server = PROXY, token = admin } = {}) {
  const answer = await fetch(`${server}${path}?${new URLSearchParams(fields)}`, { method, headers: { Authorization: `Bearer ${token}` } })
  const text = await answer.text()
  assert.equal(answer.status, 200, text)
  return text
}
const publish = (dataId, content, tenant = '') => call('POST', '/v1/cs/configs', { tenant, group: 'DEFAULT_GROUP', dataId, content })
const register = (serviceName, ip, more, server) => call('POST', '/v1/ns/instance', { serviceName, ip, port: 80, metadata: LASTING, ...more }, { server })
async function createUser(username, resource, action) {
  await call('POST', '/v1/auth/users', { username, password: PASSWORD })
  await call('POST', '/v1/auth/roles', { username, role: username })
  await call('POST', '/v1/auth/permissions', { role: username, resource, action })
  return logIn(username, PASSWORD)
}

before(async () => {
  browser = await launch()
  admin = await logIn('nacos', ADMIN_PASSWORD)
  // Each node gets an instance and an event of the audit.
  for (const [place, server] of NODES.entries()) {
    await register('orders', `10.9.0.${place + 1}`, {}, server)
    await call('POST', '/v1/auth/users', { username: `made-at-${place + 1}`, password: PASSWORD }, { server })
  }
  // Its health check fails, and only one node makes it.
  await register('ledger', HERE, { port: 1, ephemeral: false, metadata: '' })
  await publish('a.yaml', 'a: 1\n')
})
after(() => browser?.close())

async function open(t, path, options = {}, token = admin) {
  const tab = await tabOf(browser, token, options), errors = []
  tab.on('pageerror', error => errors.push(error.message))
  t.after(async () => {
    await tab.close()
    assert.deepEqual(errors, [])
  })
  await tab.goto(`${PROXY}/ui/${path}`)
  return tab
}

async function accessible(tab) {
  const found = await tab.evaluate(`${AXE}; axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] })`)
  assert.deepEqual(found.violations.flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html}`)), [], tab.url())
}

async function picture(t, name, paths) {
  const looks = { wide: { locale: 'en-US' }, 'wide-zh': { locale: 'zh-CN', colorScheme: 'dark' },
    narrow: { locale: 'en-US', colorScheme: 'dark', viewport: PHONE }, 'narrow-zh': { locale: 'zh-CN', viewport: PHONE } }
  for (const [look, options] of SCREENSHOTS ? Object.entries(looks) : []) {
    const tab = await open(t, paths[0], options)
    for (const path of paths) {
      await tab.goto(`${PROXY}/ui/${path}`)
      await tab.screenshot({ path: join(SCREENSHOTS, `${name}-${path.replace(/\W+/g, '-')}-${look}.png`), fullPage: true })
    }
    await tab.goto('about:blank')
  }
}

// What a page says at one node, without what depends on the moment or on the address in the request.
async function textAt(tab, server, path) {
  assert.equal((await tab.goto(`${server}/ui/${path}`)).status(), 200, `${server} ${path}`)
  // Findings count seconds.
  await tab.evaluate(() => document.querySelectorAll('#findings li').forEach(it => { it.textContent = it.textContent.replace(/\d+ s\b/g, 'N s') }))
  const text = await tab.locator('#pages, #cluster, main').allInnerTexts()
  return text.join('\n').replace(/(node-\d|registry)\.muster\.test/g, 'HOST')
    .replace(/\b(now|\d+ (s|min) ago)\b/g, 'AGO').replace(/-?\d+ ms\b/g, 'MS')
}

async function areSameAt(t, servers) {
  const tab = await open(t, 'services', { javaScriptEnabled: false })
  for (const path of PAGES) {
    let texts = []
    // Something can happen between the requests. A part that only one node knows never becomes equal.
    const areSame = async () => {
      texts = []
      for (const server of servers) texts.push(await textAt(tab, server, path))
      return new Set(texts).size === 1
    }
    await until(`${path} is the same`, areSame).catch(error => {
      for (const text of texts) assert.equal(text, texts[0], path)
      throw error
    })
  }
}

// Asks for a list at each node until the test ends, as 1, 2 and 3 subscribers.
function subscribe(t) {
  const ask = () => Promise.allSettled(NODES.flatMap((server, place) => Array.from({ length: place + 1 }, (_, number) =>
    call('GET', '/v1/ns/instance/list', { serviceName: 'orders', clientIP: HERE, udpPort: 5000 + 10 * place + number }, { server }))))
  const timer = setInterval(ask, 3000)
  t.after(() => clearInterval(timer))
  return ask()
}

test('every page is the same at all nodes', async t => {
  await subscribe(t)
  await areSameAt(t, [...NODES, PROXY])
  const tab = await open(t, 'nodes')
  assert.equal(await tab.locator('.figures div', { hasText: 'Subscriptions' }).locator('dd').innerText(), '6')
  await picture(t, 'cluster', ['services', 'nodes', 'access', 'access?tab=events', 'service?name=ledger', `why?name=ledger&address=${HERE}:1`, 'new-instance?name=ledger', 'account?kind=user'])
})

test('the events are those of muster audit', async t => {
  const tab = await open(t, 'access?tab=events', { javaScriptEnabled: false })
  const audit = JSON.parse(muster('audit', '--output', 'json'))
  for (let reload = 0; reload < NODES.length; reload++) {
    await until('all nodes answer', async () => await tab.reload() && await tab.getByText('did not answer').count() === 0)
    assert.equal(await tab.locator('tbody tr').count(), audit.length)
    for (const id of ['1', '2', '3']) assert.equal(await row(tab, `create user made-at-${id}`).getByRole('cell').nth(2).innerText(), id)
  }
})

async function setWeight(tab, server, address, weight) {
  await tab.goto(`${server}/ui/instance?name=orders&address=${address}&kind=ephemeral&act=edit`)
  await tab.getByRole('spinbutton').fill(weight)
  await press(tab, 'Save')
  await tab.getByText(`You have changed ${address}`).waitFor()
}

test('an edit at any node is taken back at another one', async t => {
  const tab = await open(t, 'services')
  for (const [place, edited] of NODES.entries()) {
    for (const undone of [NODES[(place + 1) % 3], PROXY]) {
      await setWeight(tab, edited, '10.9.0.1:80', '7.5')
      await tab.goto(`${undone}/ui/service?name=orders`)
      await press(tab, 'Undo')
      await tab.getByText('You have changed').waitFor({ state: 'detached' })
      await row(tab, '10.9.0.1:80').getByRole('cell', { name: '1', exact: true }).waitFor()
    }
  }
})

test('the page after a form shows what the form has written at another node', async () => {
  const headers = { cookie: `muster_session=${admin}` }
  for (let number = 0; number < 30; number++) {
    const [written, read] = [NODES[number % 3], NODES[(number + 1 + number % 2) % 3]], fields = { ns: 'fresh', name: `service-${number}` }
    const form = { method: 'POST', headers: { ...headers, origin: new URL(written).origin }, body: new URLSearchParams(fields), redirect: 'manual' }
    let answer
    await until('the node takes the form', async () => (answer = await fetch(`${written}/ui/new-service`, form)).status !== 503)
    assert.equal(answer.status, 303)
    const next = `${read}/ui/${answer.headers.get('location')}`
    await until('the other node serves', async () => (answer = await fetch(next, { headers })).status !== 503)
    assert.equal(answer.status, 200, fields.name)
  }
})

test('a persistent instance is registered with its health check, and changed and deregistered on its own page', async t => {
  let status = 200
  const database = createServer((request, answer) => answer.writeHead(request.url === '/alive' ? status : 404).end()).listen(0, HERE)
  t.after(() => database.close().closeAllConnections())
  await once(database, 'listening')
  const address = `${HERE}:${database.address().port}`
  const tab = await open(t, 'services'), dialog = tab.getByRole('dialog')
  await follow(tab, 'New service…')
  await dialog.getByLabel('Service').fill('database')
  await press(tab, 'Save')
  await follow(tab, 'Register instance…')
  await dialog.getByLabel('Address').fill(HERE)
  await dialog.getByLabel('Health check').selectOption('HTTP')
  await dialog.getByLabel('Path').fill('/alive')
  await press(tab, 'Register')
  await dialog.getByRole('alert').getByText('an address is host:port').waitFor()
  await accessible(tab)
  await dialog.getByLabel('Address').fill(`http://${address}`)
  await press(tab, 'Register')
  await dialog.getByRole('alert').getByText('neither an IP address nor a host name').waitFor()
  await dialog.getByLabel('Address').fill(address)
  await press(tab, 'Register')
  await row(tab, address).getByText('HTTP check').waitFor()

  await follow(tab, address)
  status = 500
  await tab.getByText(/its HTTP health check .* failed .*500/).waitFor()
  status = 200
  await tab.locator('.sum .badge.well').waitFor()
  const page = tab.url()
  await follow(tab, 'Edit…')
  await dialog.getByRole('spinbutton').fill('4')
  await press(tab, 'Save')
  await row(tab, address).getByRole('cell', { name: '4', exact: true }).waitFor()
  await tab.goto(page)
  await follow(tab, 'Disable…')
  await dialog.getByLabel('Type database').fill('database')
  await press(tab, 'Disable')
  await tab.waitForURL(/drain/)
  await tab.goto(page)
  await accessible(tab)
  await press(tab, 'Enable')
  await row(tab, address).getByRole('link', { name: 'Disable…' }).waitFor()
  await tab.goto(page)
  await follow(tab, 'Deregister…')
  await dialog.getByLabel('Type database').fill('database')
  await press(tab, 'Deregister')
  await tab.getByRole('heading', { name: 'No instances' }).waitFor()
  await tab.goto(`${PROXY}/ui/access?tab=events`)
  await row(tab, /\bregister instance/).filter({ hasText: address }).waitFor()
})

test('the timeline and the list of configurations show a publication by themselves', async t => {
  const [changes, list] = [await open(t, 'changes'), await open(t, 'configs')]
  const names = async tab => (await tab.locator('tbody tr').allInnerTexts()).map(text => text.match(/\w\.yaml|cart/)?.[0])
  await publish('z.yaml', 'z: 1\n')
  await row(list, 'z.yaml').waitFor()
  await register('cart', '10.9.1.1')
  await row(changes, 'cart').waitFor()
  await publish('m.yaml', 'm: 1\n')
  await row(changes, 'm.yaml').waitFor()
  assert.deepEqual((await names(changes)).slice(0, 3), ['m.yaml', 'cart', 'z.yaml'])
  await accessible(changes)
  await row(changes, 'm.yaml').getByRole('link', { name: 'created' }).click()
  await changes.getByText('m: 1').first().waitFor()

  await row(list, 'm.yaml').waitFor()
  assert.deepEqual(await names(list), ['a.yaml', 'm.yaml', 'z.yaml'])
  await follow(list, 'Changed')
  await list.waitForURL(/sort=changed/)
  assert.deepEqual(await names(list), ['m.yaml', 'z.yaml', 'a.yaml'])
})

test('a reviewer sees a waiting proposal on any page, and its author sees the decision', async t => {
  await publish('pay.yaml', 'limit: 1\n', 'prod')
  const author = await open(t, 'edit-config?ns=prod&id=pay.yaml', { javaScriptEnabled: false }, await createUser('ann', 'prod:*:*', 'rw'))
  const token = await createUser('bob', 'prod:*:*', 'rw'), reviewer = await open(t, 'services?ns=prod', {}, token)
  const stranger = await open(t, 'services', {}, await createUser('eve', 'public:*:*', 'r'))
  muster('config', 'protect', 'prod:*:config/*', '--reviewers', 'bob')
  await author.reload()
  await author.locator('textarea[name=content]').fill('limit: 2\n')
  await press(author, 'Review changes')
  await press(author, 'Propose')
  await author.waitForURL(/proposal\?/)
  const watching = await open(t, author.url().split('/ui/')[1])

  await reviewer.getByRole('banner').getByRole('link', { name: 'To review: 1' }).click()
  await stranger.reload()
  assert.equal(await stranger.locator('#waiting').count(), 0)
  await picture(t, 'waiting', ['changes', 'configs?ns=prod'])
  await follow(reviewer, 'pay.yaml')
  await follow(reviewer, 'Approve…')
  await press(reviewer, 'Approve')
  await watching.locator('#standing').getByText('Approved').first().waitFor()
  await watching.locator('#waiting').waitFor({ state: 'detached' })
})

test('a new user gets a generated password, which logs in', async t => {
  const tab = await open(t, 'access'), dialog = tab.getByRole('dialog')
  await follow(tab, 'New user…')
  await dialog.getByLabel('User').fill('orders-app')
  await dialog.getByLabel('Generate one').check()
  await press(tab, 'Save')
  const password = await dialog.locator('#secret').innerText()
  assert.match(password, /^muster_[0-9a-f]{32}$/)
  await accessible(tab)
  await logIn('orders-app', password)
})

test('on a phone the header has three rows with all sections, and the buttons of all pages have one size and place', async t => {
  for (const locale of ['en-US', 'zh-CN']) {
    const tab = await open(t, 'services', { locale, viewport: PHONE })
    const boxes = await tab.locator('header :is(a, button, select, input, .cluster-name):visible').evaluateAll(all => all.map(it => it.getBoundingClientRect().toJSON()))
    assert.ok(boxes.length >= 10 && boxes.every(box => box.left >= 0 && box.right <= PHONE.width), locale)
    const middles = boxes.map(box => box.top + box.height / 2).sort((a, b) => a - b)
    assert.equal(middles.filter((middle, at) => at === 0 || middle - middles[at - 1] > 5).length, 3, locale)
  }
  const tab = await open(t, 'services'), heights = new Set(), edges = new Set()
  for (const path of PAGES) {
    await tab.goto(`${PROXY}/ui/${path}`)
    const boxes = await tab.locator('.head :is(.btn, button):visible').evaluateAll(all => all.map(it => it.getBoundingClientRect().toJSON()))
    for (const box of boxes) heights.add(box.height)
    if (boxes.length) edges.add(Math.round(boxes.at(-1).right))
  }
  assert.deepEqual([heights.size, edges.size], [1, 1], `${[...heights]} ${[...edges]}`)
})

// Reads the page Nodes until it is `settled`, and fails if it ever passes a cluster that it shows as broken.
async function watchNodes(tab, settled) {
  const deadline = Date.now() + LONG
  for (let page; !page || !settled(page); await new Promise(done => setTimeout(done, 200))) {
    assert.ok(Date.now() < deadline, JSON.stringify(page))
    await tab.goto(`${PROXY}/ui/nodes`)
    page = await tab.evaluate(() => ({
      down: document.querySelectorAll('td.state.ill').length,
      findings: document.querySelector('#findings').innerText,
      text: document.body.innerText,
    }))
    if (page.down || page.text.includes('did not answer')) assert.doesNotMatch(page.findings, /No problem found/)
    if (!page.findings.startsWith('The cluster is being examined')) assert.match(page.findings, /Examined: /)
  }
}

async function namesMissing(tab, ids, ...morePages) {
  for (const path of ['services', 'service?name=orders', 'changes', 'map', 'nodes', 'access?tab=events', ...morePages]) {
    await tab.goto(`${PROXY}/ui/${path}`)
    const named = (await tab.getByRole('main').innerText()).matchAll(/Node (\d) did not answer/g)
    assert.deepEqual([...new Set([...named].map(found => found[1]))], ids, path)
  }
}

test('with one node down, each page names the missing part and is the same at the others, and Undo gives the true reason', async t => {
  t.after(() => fault('restore'))
  const [tab, offered] = [await open(t, 'nodes'), await open(t, 'services', { javaScriptEnabled: false })]
  await setWeight(offered, NODES[0], '10.9.0.2:80', '3')
  await offered.goto(`${PROXY}/ui/service?name=orders`)
  await fault('kill/1')
  await watchNodes(tab, page => page.down === 1 && /Examined: [^·]*$/.test(page.findings) && /leader \d/i.test(page.text))
  await namesMissing(tab, ['1'], 'config?id=a.yaml')
  await areSameAt(t, [NODES[1], NODES[2], PROXY])
  await picture(t, 'one-down', ['nodes', 'access?tab=events', 'changes'])

  await press(offered, 'Undo')
  await offered.getByRole('alert').getByText('node 1 may be the one that remembers it').waitFor()
  await setWeight(tab, PROXY, '10.9.0.3:80', '5')
  await press(tab, 'Undo')
  await row(tab, '10.9.0.3:80').getByRole('cell', { name: '1', exact: true }).waitFor()
})

test('a node that has restarted shows when services have changed, the charts name it, and no node goes back to the findings from before the repair', async t => {
  t.after(() => fault('restore'))
  const tab = await open(t, 'nodes', { javaScriptEnabled: false })
  await watchNodes(tab, page => page.down === 0 && page.findings.includes('No problem found'))
  await fault('kill/3')
  for (const server of NODES.slice(0, 2)) {
    await until('the findings name the node', async () => /member 3 at \S+ does not answer/.test(await textAt(tab, server, 'nodes')))
  }
  await fault('restore')
  await watchNodes(tab, page => page.findings.includes('No problem found'))
  for (const server of NODES) assert.match(await textAt(tab, server, 'nodes'), /No problem found/, server)
  for (const server of NODES) {
    await until('the charts name the restarted node', async () => /Node 3 has run for less than [12] min/.test(await textAt(tab, server, 'nodes')))
  }
  const exported = server => tab.request.get(`${server}/ui/export?format=json`).then(answer => answer.json())
  const times = async server => JSON.stringify((await exported(server)).map(it => [it.name, it.changed]).sort())
  await until('all nodes have the same times', async () => new Set(await Promise.all(NODES.map(times))).size === 1)
  assert.match(await times(NODES[2]), /"ledger","\d{4}-/)
})

test('with two nodes down, every page loads and names the missing parts, and a persistent change is refused with its reason', async t => {
  t.after(() => fault('restore'))
  const tab = await open(t, 'nodes'), dialog = tab.getByRole('dialog')
  await watchNodes(tab, page => page.down === 0)
  // The last node is the leader, which keeps that role in Raft.
  if (await tab.locator('#n1 td b').count() === 0) muster('cluster', 'transfer-leader', '--to', '1')
  await fault('kill/2')
  await fault('kill/3')
  await watchNodes(tab, page => page.down === 2 && page.text.includes('Node 1 has served this page and cannot reach a majority') && page.text.includes('no leader'))
  assert.match(await tab.locator('#n1').innerText(), /serves in part/)
  assert.equal(await tab.locator('tbody td b').count(), 0, 'no row shows a leader')
  await namesMissing(tab, ['2', '3'])
  // Without a leader, this page asks no node for its clients.
  await tab.goto(`${PROXY}/ui/config?id=a.yaml`)
  await tab.getByText('The clients cannot be counted without a leader.').first().waitFor()
  await tab.goto(`${PROXY}/ui/config?id=a.yaml&tab=clients`)
  assert.match(await tab.locator('#list').innerText(), /cannot be counted/)
  await areSameAt(t, [NODES[0], PROXY])
  await picture(t, 'two-down', ['nodes', 'services'])

  await tab.goto(`${PROXY}/ui/service?name=ledger`)
  await follow(tab, 'Register instance…')
  await dialog.getByLabel('Address').fill(`${HERE}:2`)
  await press(tab, 'Register')
  await tab.getByText(/no (raft )?leader|without a leader/).and(tab.locator('[role=alert], #lost')).waitFor()
  assert.equal(await dialog.getByLabel('Address').inputValue(), `${HERE}:2`)
})
