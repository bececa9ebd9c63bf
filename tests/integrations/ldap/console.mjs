// The part of test_openldap.py that needs a browser: `console.mjs CHROMIUM CONSOLE_URL PASSWORD`.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'

const [executablePath, ui, password] = process.argv.slice(2)
const { chromium } = createRequire(new URL('.cache/package.json', import.meta.url))('playwright-core')
// The browser's own services must not look up hosts.
const browser = await chromium.launch({ executablePath, args: ['--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'] })

async function signIn(name, to) {
  const tab = await browser.newPage({ locale: 'en-US' })
  tab.setDefaultTimeout(120_000)
  await tab.goto(`${ui}sign-in?to=${to}`)
  await tab.getByLabel('User').fill(name)
  await tab.getByLabel('Password').fill(password)
  await tab.getByRole('button', { name: 'Sign in' }).click()
  return tab
}

try {
  const withoutRole = await signIn('dave', 'services')
  assert.match(await withoutRole.getByRole('alert').innerText(), /LDAP_dave has no role/)

  const developer = await signIn('张三', 'services')
  await developer.waitForURL(`${ui}services`)
  assert.match(await developer.content(), /LDAP_张三/)
  assert.doesNotMatch(await developer.content(), /href="password"/)

  const administrator = await signIn('alice', 'access')
  await administrator.getByRole('row', { name: /LDAP_张三.*dev \(LDAP\)/ }).waitFor()
  await administrator.getByRole('row', { name: /LDAP_dave/ }).waitFor()
} finally {
  await browser.close()
}
