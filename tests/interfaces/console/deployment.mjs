// The reference deployment, for the tests that deployment.py runs. nginx sends each request to the next node.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { networkInterfaces } from 'node:os'
import { LONG } from './rig.mjs'

const { MUSTER_SERVER, FAULTS, HOME, CHROMIUM } = process.env
export const installed = createRequire(new URL('.cache/package.json', import.meta.url))

export const PROXY = `${MUSTER_SERVER}/nacos`
export const NODES = [1, 2, 3].map(id => `http://node-${id}.muster.test:8848/nacos`)
// The address of the machine of the clients.
export const HERE = networkInterfaces().eth0.find(it => it.family === 'IPv4').address
export const ADMIN_PASSWORD = readFileSync(`${HOME}/written/admin-password`, 'utf8').trim()

export const launch = options => installed('playwright-core').chromium.launch({ executablePath: CHROMIUM, args: ['--no-proxy-server'], timeout: LONG, ...options })

// Presses a button with a double click, as some people always do. That must send one form at most.
export async function press(tab, name) {
  const button = tab.getByRole('button', { name, exact: true }).last(), sent = []
  await button.waitFor()
  await tab.waitForLoadState()
  // Without the script, the server alone refuses a repetition.
  if (await tab.evaluate('typeof morph') !== 'function') return button.click()
  const count = request => request.method() === 'POST' && request.headers()['muster-console'] && sent.push(request.url())
  tab.on('request', count)
  await button.dblclick({ delay: 40 })
  tab.off('request', count)
  assert.ok(sent.filter(url => !url.endsWith('check-config')).length <= 1, `${name}: ${sent}`)
}

// `kill/ID`, `pause/ID`, `restore`, or `start/ID` for a node that is no member yet.
export const fault = async order => assert.equal((await fetch(`${FAULTS}/${order}`, { method: 'POST' })).status, 204)

export async function logIn(username, password, server = PROXY) {
  const answer = await fetch(`${server}/v1/auth/login`, { method: 'POST', body: new URLSearchParams({ username, password }) })
  assert.equal(answer.status, 200, username)
  return (await answer.json()).accessToken
}

// Returns a tab of a browser that has signed in with this token, at nginx and at each node.
export async function tabOf(browser, token, options = {}) {
  const tab = await browser.newPage({ locale: 'en-US', ...options })
  tab.setDefaultTimeout(LONG)
  await tab.context().addCookies([PROXY, ...NODES].map(url => ({ name: 'muster_session', value: token, url: `${url}/` })))
  return tab
}
