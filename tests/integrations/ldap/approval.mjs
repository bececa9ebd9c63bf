// The part of test_approval.py that needs a browser: `approval.mjs CHROMIUM CONSOLE_URL PASSWORD SCENE`. $SCREENSHOTS is a folder for pictures.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'

const [executablePath, ui, password, scene] = process.argv.slice(2)
const installed = createRequire(new URL('.cache/package.json', import.meta.url))
const AXE = readFileSync(installed.resolve('axe-core/axe.min.js'), 'utf8')
// The browser's own services must not look up hosts.
const args = ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1']
const browser = await installed('playwright-core').chromium.launch({ executablePath, args })

async function signIn(name, options = {}) {
  const tab = await browser.newPage({ locale: 'en-US', ...options })
  tab.setDefaultTimeout(60_000)
  await tab.goto(`${ui}sign-in?to=configs`)
  await tab.locator('[name=username]').fill(name)
  await tab.locator('[name=password]').fill(password)
  await tab.keyboard.press('Enter')
  await tab.waitForURL(`${ui}configs`)
  return tab
}

const press = (tab, name) => tab.getByRole('button', { name, exact: true }).click()
const follow = (tab, name) => tab.locator('main').getByRole('link', { name }).first().click()
const sees = (tab, text) => tab.getByText(text).filter({ visible: true }).first().waitFor()
const decisions = tab => tab.locator('.head [data-dialog]').allInnerTexts()

// Checks that the page is accessible and fits its window.
async function inspect(tab, name) {
  if (process.env.SCREENSHOTS) await tab.screenshot({ path: `${process.env.SCREENSHOTS}/approval-${name}.png`, fullPage: true })
  const found = await tab.evaluate(`${AXE}; axe.run({ runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'] })`)
  assert.deepEqual(found.violations.flatMap(({ id, nodes }) => nodes.map(node => `${id}: ${node.html}`)), [], name)
  assert.ok(await tab.evaluate('document.documentElement.scrollWidth <= innerWidth'), name)
}

async function edit(tab, content, note = '') {
  await tab.goto(`${ui}config?id=orders.yaml`)
  await follow(tab, 'Edit')
  await sees(tab, 'this change becomes a proposal')
  await tab.locator('.cm-content').click()
  await tab.keyboard.press('Control+a')
  await tab.keyboard.insertText(content)
  await tab.getByLabel('Note for the history').fill(note)
  await press(tab, 'Review changes')
  await sees(tab, 'What you propose')
}

// Returns the address of the proposal.
async function propose(tab) {
  await sees(tab, 'another person with the role leads')
  await press(tab, 'Propose')
  await sees(tab, 'Nothing is published yet')
  return tab.url()
}

async function decide(tab, proposal, verb, state, fields = {}) {
  await tab.goto(proposal)
  await follow(tab, verb)
  for (const [label, value] of Object.entries(fields)) await tab.getByLabel(label).fill(value)
  await inspect(tab, verb.toLowerCase())
  await press(tab, verb)
  await sees(tab.locator('#standing'), state)
  assert.deepEqual(await decisions(tab), [])
}

async function review(ann, bob) {
  await edit(ann, 'pool: 500')
  await decide(bob, await propose(ann), 'Reject', 'Rejected', { Note: 'the database allows only 40' })
  await ann.reload()
  await sees(ann, 'the database allows only 40')

  await edit(bob, 'pool: 30')
  const own = await propose(bob)
  await sees(bob, 'You cannot approve your own proposal')
  assert.deepEqual(await decisions(bob), ['Withdraw…', 'Reject…'])

  await edit(ann, 'pool: 40\npassword: new-secret', 'for the <b>sale</b>')
  await inspect(ann, 'editor')
  assert.equal(await ann.locator('[name=emergency]').count(), 0)
  const wanted = await propose(ann)
  assert.deepEqual(await decisions(ann), ['Withdraw…'])

  const phone = await signIn('bob', { locale: 'zh-CN', colorScheme: 'dark', viewport: { width: 390, height: 760 } })
  for (const [name, address, text] of [
    ['configs', `${ui}configs`, '2 个待处理'],
    ['list', `${ui}proposals`, 'orders.yaml'],
    ['protections', `${ui}proposals?tab=protections`, 'public:*:config/*'],
    ['proposal', wanted, '尚未发布'],
  ]) {
    await phone.goto(address)
    await sees(phone, text)
    await inspect(phone, `phone-${name}`)
  }

  await bob.goto(`${ui}configs`)
  await follow(bob, 'Proposals 2 undecided')
  await sees(bob, 'for the <b>sale</b>')
  await inspect(bob, 'list')
  await bob.getByRole('row', { name: 'sale' }).getByRole('link').click()
  await sees(bob.locator('.plus'), 'password: ***')
  assert.doesNotMatch(await bob.content(), /(old|new)-secret/)
  await inspect(bob, 'proposal')
  await follow(bob, 'Show secrets')
  await sees(bob.locator('.plus'), 'new-secret')
  await decide(bob, wanted, 'Approve', 'Approved')
  await ann.goto(`${ui}config?id=orders.yaml&tab=history`)
  await ann.getByRole('row', { name: /ann approved by LDAP_Bob/ }).waitFor()

  await bob.goto(own)
  await sees(bob, 'nobody can approve this proposal')
  await decide(bob, own, 'Withdraw', 'Withdrawn')
}

async function pages(ann, bob) {
  await ann.goto(`${ui}config?id=orders.yaml`)
  await follow(ann, 'Delete')
  await propose(ann)
  await sees(ann, 'Deletes the configuration')

  await ann.goto(`${ui}clone-configs?ns=test&into=public&group=CLONED`)
  await press(ann, 'Preview')
  await propose(ann)
  await sees(ann, 'Creates the configuration')

  const zip = await ann.request.get(`${ui}export-configs?ns=test`)
  await ann.goto(`${ui}import-configs?overwrite=true`)
  await ann.locator('[type=file]').setInputFiles({ name: 'test.zip', mimeType: 'application/zip', buffer: await zip.body() })
  await ann.getByLabel('Note for the history').fill('imported')
  await press(ann, 'Preview')
  await propose(ann)

  await ann.goto(`${ui}config-keys?ns=test&key=DEFAULT_GROUP/orders.yaml&into=public`)
  await ann.getByRole('checkbox', { name: 'timeout' }).check()
  await press(ann, 'Preview')
  await decide(bob, await propose(ann), 'Approve', 'Approved', { 'Share of the clients': '10' })

  // An approved rollout grows, is promoted and is undone by one writer.
  await bob.goto(`${ui}config?id=orders.yaml&tab=history`)
  await sees(bob.locator('#grays'), '10 % of the clients')
  await follow(bob, 'Change clients')
  await bob.getByLabel('Which ones').fill('50')
  await press(bob, 'Save')
  await sees(bob.locator('#grays'), '50 % of the clients')
  await follow(bob, 'Publish to all')
  await press(bob, 'Publish to all')
  await sees(bob, 'promoted')
  await follow(bob, /^Undo/)
  await press(bob, 'Roll back')
  await sees(bob, 'undo, without approval')
  await follow(bob, /^Undo/)
  await propose(bob)
  await inspect(bob, 'second-undo')

  const administrator = await signIn('alice', { colorScheme: 'dark' })
  await edit(administrator, 'pool: 1')
  await press(administrator, 'Publish as an emergency')
  await sees(administrator, 'an emergency needs a note')
  await inspect(administrator, 'emergency')
  await administrator.getByLabel('Note for the history').fill('the database has moved')
  await press(administrator, 'Publish as an emergency')
  await sees(administrator, 'emergency, without approval')
  await administrator.goto(`${ui}config?id=orders.yaml&tab=history`)
  await inspect(administrator, 'history')
}

try {
  await { review, pages }[scene](await signIn('ann'), await signIn('bob'))
} catch (error) {
  for (const tab of browser.contexts().flatMap(it => it.pages())) console.error(tab.url(), await tab.locator('body').innerText())
  throw error
} finally {
  await browser.close()
}
