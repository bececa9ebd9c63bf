// The comparison and the page of keys in a real browser, on the reference deployment. With $SCREENSHOTS, it saves pictures in both languages.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import assert from 'node:assert/strict'
import { ADMIN_PASSWORD, installed, launch, logIn, press, PROXY, tabOf } from './deployment.mjs'

const { SCREENSHOTS } = process.env
const AXE = readFileSync(installed.resolve('axe-core/axe.min.js'), 'utf8')

const DEV = 'db:\n  url: test\n  pool: 5\n  maxIdle: 2\n  password: hush\nnotify: http://10.0.0.7/pay\nretries: 3\nroutes:\n  - id: a\n  - id: b\n'
const PROD = 'db:\n  url: prod\n  max-idle: 2\nroutes:\n  - id: a\nold: 1\n'
const WITH_PLAIN_KEYS = 'db:\n  url: prod\n  pool: 5\n  max-idle: 2\nretries: 3\nroutes:\n  - id: a\nold: 1\n'

let browser, token
const config = (tenant, dataId) => `${PROXY}/v1/cs/configs?${new URLSearchParams({ tenant, dataId, group: 'DEFAULT_GROUP', consistency: 'strong', accessToken: token })}`
const stored = async (tenant, id) => (await fetch(config(tenant, id))).text()
async function publish(tenant, files) {
  for (const [id, content] of Object.entries(files)) {
    assert.ok((await fetch(config(tenant, id), { method: 'POST', body: new URLSearchParams({ content }) })).ok)
  }
}

before(async () => {
  token = await logIn('nacos', ADMIN_PASSWORD)
  browser = await launch()
  await publish('test', { 'pay-dev.yml': DEV, 'common.yml': 'a: 1\nb: 2\n', 'mail-dev.yml': 'sender: shop\n' })
})
after(() => browser?.close())

async function open(t, path, options = {}) {
  const tab = await tabOf(browser, token, options), errors = []
  tab.on('pageerror', error => errors.push(error.message))
  t.after(async () => {
    await tab.close()
    assert.deepEqual(errors, [])
  })
  await tab.goto(`${PROXY}/ui/${path}`)
  return tab
}
const tickNewKeys = tab => tab.locator('#all-New').check()
const choose = (tab, name, buffer) => tab.locator('[type=file]').setInputFiles({ name, mimeType: 'application/octet-stream', buffer })
const exported = async () => Buffer.from(await (await fetch(`${PROXY}/ui/export-configs?ns=test`, { headers: { cookie: `muster_session=${token}` } })).arrayBuffer())

test('two profiles of one namespace are paired, and one click ticks the harmless new keys', async t => {
  await publish('shop', { 'pay-dev.yml': DEV, 'pay-prod.yml': PROD })
  const tab = await open(t, 'compare-configs?ns=shop')
  await tab.getByRole('link', { name: 'Pair dev with prod' }).click()
  await tab.locator('tr', { hasText: 'pay-dev.yml → pay-prod.yml' }).getByRole('link', { name: /^Keys/ }).click()
  await tickNewKeys(tab)
  for (const link of await tab.locator('main a').evaluateAll(all => all.map(a => a.href))) assert.ok((await tab.request.get(link)).ok(), link)
  await press(tab, 'Preview')
  await press(tab, 'Publish')
  await tab.getByText('Configurations written: 1').waitFor()
  assert.deepEqual([await stored('shop', 'pay-dev.yml'), await stored('shop', 'pay-prod.yml')], [DEV, WITH_PLAIN_KEYS])
})

test('typing a value ticks its key, and the preview names a typed value without a tick', async t => {
  const tab = await open(t, 'config-keys?ns=test&key=DEFAULT_GROUP/pay-dev.yml&into=typed')
  await tab.getByLabel('Value of db.pool').fill('50')
  await tab.getByLabel('Value of retries').fill('9')
  await tab.getByRole('checkbox', { name: /retries/ }).uncheck()
  await press(tab, 'Preview')
  await tab.getByText('because they are not ticked: retries').waitFor()
  assert.deepEqual(await tab.locator('.diff .plus td:last-child').allTextContents(), ['db:', '  pool: 50'])
})

test('the keys of an export reach several files in one publication', async t => {
  await publish('live', { 'pay-prod.yml': PROD, 'common.yml': 'a: 9\n' })
  const tab = await open(t, 'import-configs?ns=live')
  await tab.getByRole('link', { name: 'Keys from an export' }).click()
  await tab.waitForURL(/config-keys/)
  await choose(tab, 'broken.zip', Buffer.from('PK no zip'))
  await press(tab, 'Compare')
  await tab.locator('#notes [role=alert]').waitFor()
  await choose(tab, 'test.zip', await exported())
  await press(tab, 'Compare')
  await press(tab, 'Pair dev with prod')
  await tab.getByText('mail-prod.yml').waitFor()
  await tickNewKeys(tab)
  await press(tab, 'Preview')
  await tab.locator('.diff').first().waitFor()
  assert.doesNotMatch(await tab.content(), /hush/)
  await press(tab, 'Publish')
  await tab.getByText('Configurations written: 3').waitFor()
  assert.deepEqual([await stored('live', 'pay-prod.yml'), await stored('live', 'common.yml')], [WITH_PLAIN_KEYS, 'a: 9\nb: 2\n'])
  assert.equal((await fetch(config('live', 'pay-dev.yml'))).status, 404)
})

test('of a dump with several namespaces, only the chosen one brings keys', async t => {
  const tab = await open(t, 'config-keys?ns=dumped&source=export')
  const rows = "('a.yml', 'G', 'one: 1', 'x'), ('a.yml', 'G', 'two: 2', 'y')"
  await choose(tab, 'all.sql', Buffer.from(`INSERT INTO config_info (data_id, group_id, content, tenant_id) VALUES ${rows};`))
  await press(tab, 'Compare')
  await tab.getByLabel('Namespace in the dump').selectOption('y')
  await press(tab, 'Compare')
  await tickNewKeys(tab)
  await press(tab, 'Preview')
  assert.equal(await tab.locator('.diff .plus td:last-child').textContent(), 'two: 2')
})

test('the keys that replace a secret or an address need their own tick, and the preview names them', async t => {
  await publish('own', { 'a-dev.yml': 'password: t\nurl: jdbc:mysql://db/t\npool: 5\n', 'a-prod.yml': 'password: p\nurl: jdbc:mysql://db/p\npool: 9\n' })
  const tab = await open(t, 'config-keys?ns=own&source=namespace&from_profile=dev&to_profile=prod')
  await tab.locator('#all-Different').check()
  assert.deepEqual(await tab.locator('tbody tr:has(:checked) .name').allTextContents(), ['pool'])
  for (const name of [/password/, /url/]) await tab.getByRole('checkbox', { name }).check()
  await press(tab, 'Preview')
  await tab.getByText('get the values of the source: password, url').waitFor()
})

test('the page of keys names the likely partner of a new file', async t => {
  await publish('typo', { 'pay-prod.yml': PROD })
  const tab = await open(t, 'config-keys?ns=test&source=namespace&into=typo&from_profile=dev&to_profile=prd')
  await tab.getByRole('link', { name: 'Pair dev with prod' }).waitFor()
  await tickNewKeys(tab)
  await press(tab, 'Preview')
  await tab.locator('#review button').first().waitFor()
  await tab.getByText('has pay-prod.yml, which is probably meant instead of pay-prd.yml').waitFor()
})

test('keys with an alias follow the value that is typed at the anchor, and a refused value marks its row', async t => {
  await publish('anchors', { 'a-dev.yml': 'main: &db\n  host: localhost\nspare:\n  <<: *db\n', 'rules-dev.json': '{}' })
  const tab = await open(t, 'config-keys?ns=anchors&source=namespace&from_profile=dev&to_profile=prod')
  await tab.getByText('rules-prod.json: This file is missing in anchors (prod)').waitFor()
  await tab.locator('tr', { hasText: 'spare.host' }).getByText('comes from an anchor').waitFor()
  await tab.locator('#all-NewToCheck').check()
  await tab.getByLabel('Value of main.host').fill('a: b')
  // The second half of a double click takes the focus if the answer is faster.
  await tab.getByRole('button', { name: 'Preview', exact: true }).last().click()
  await tab.locator('.refused:has(:focus)').getByText('main.host is not one value').waitFor()
  await tab.getByLabel('Value of main.host').fill('db1')
  await press(tab, 'Preview')
  await tab.locator('.diff').getByText('host: db1').waitFor()
  assert.equal(await tab.locator('.refused, #review > .note').count(), 0)
})

test('a filter that hides keys with typed values says that they are dropped', async t => {
  const tab = await open(t, 'config-keys?ns=filtered&source=export')
  await choose(tab, 'test.zip', await exported())
  await press(tab, 'Compare')
  await tab.getByLabel('Value of retries').fill('9')
  await tab.getByLabel('Only Data IDs').fill('common')
  await press(tab, 'Compare')
  await tab.getByText('typed values are dropped').waitFor()
})

test('a file that only the target has offers no keys, and links to itself', async t => {
  await publish('extra', { 'a-dev.yml': 'a: 1\n', 'b-prod.yml': 'b: 1\n' })
  const tab = await open(t, 'compare-configs?ns=extra&with=extra&from_profile=dev&to_profile=prod')
  const links = tab.locator('tr', { hasText: 'only in extra (prod)' }).getByRole('link')
  assert.deepEqual(await links.allTextContents(), ['b-prod.yml'])
  await links.click()
  await tab.getByRole('heading', { name: 'b-prod.yml' }).waitFor()
})

for (const [locale, colorScheme] of [['en-US', 'light'], ['zh-CN', 'dark']]) test(`the pages of keys are accessible, with screenshots in ${locale}`, async t => {
  await publish('prod', { 'pay-prod.yml': PROD, 'common.yml': 'a: 9\n' })
  const tab = await open(t, 'compare-configs?ns=test&with=prod', { locale, colorScheme })
  async function check(name, selector) {
    await tab.locator(selector).first().waitFor()
    if (SCREENSHOTS) await tab.screenshot({ path: join(SCREENSHOTS, `keys-${name}-${locale}.png`), fullPage: true })
    const found = await tab.evaluate(`${AXE}; axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] })`)
    assert.deepEqual(found.violations.flatMap(({ id, nodes }) => nodes.map(it => `${id}: ${it.html}`)), [], name)
    assert.ok(await tab.evaluate('document.documentElement.scrollWidth <= innerWidth'), name)
  }
  await check('compare', '.note .btn')
  await tab.locator('.note .btn').click()
  await tab.locator('#list .main[href*=to_profile]').click()
  await tab.waitForURL(/config-keys/)
  await tickNewKeys(tab)
  await tab.locator('#check').click()
  await check('preview', '.diff')
  await tab.goto(`${PROXY}/ui/config-keys?ns=prod&source=export`)
  await choose(tab, 'test.zip', await exported())
  await tab.locator('[name=compare]').click()
  await check('export', '#New')
  await tab.setViewportSize({ width: 360, height: 720 })
  await check('narrow', '#New')
})
