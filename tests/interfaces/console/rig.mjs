// Ports and waiting, for all tests of the console.
import { readFile } from 'node:fs/promises'
import { createServer } from 'node:net'

// The end of every wait. Longer than anything takes on a busy machine.
export const LONG = 120_000

// Returns a port for three nodes. It is below those that the system gives to connections, so that none takes it before its node does.
export async function freePort() {
  const isFree = port => new Promise(done => {
    const server = createServer().once('error', () => done(false))
    server.listen(port, '127.0.0.1', () => server.close(() => done(true)))
  })
  for (let first = 10_000 + process.pid * 100 % 18_000; first < 30_000; first += 100) {
    const all = [0, 10, 20].flatMap(node => [0, 1000, 1001].map(offset => first + node + offset))
    if ((await Promise.all(all.map(isFree))).every(Boolean)) return first
  }
  throw new Error('no ports are free')
}

// Also ends if `isTrue` never answers.
export async function until(what, isTrue) {
  const late = new Promise(done => setTimeout(done, LONG, 'late').unref())
  for (let is; is !== 'late'; await new Promise(done => setTimeout(done, 100))) {
    is = await Promise.race([isTrue().catch(() => false), late])
    if (is === true) return
  }
  throw new Error(`${what} did not happen within ${LONG / 1000} s`)
}

/** Creates the first administrator of a node on this machine, unless there is one. Returns whether there is one now. */
export async function hasAdministrator(base, password) {
  const told = await fetch(`${base}/nacos/v3/admin/muster/access/bootstrap`)
  if (!told.ok) return false
  const { file } = await told.json()
  if (!file) return true
  const body = new URLSearchParams({ password, bootstrapToken: await readFile(file, 'utf8') })
  return (await fetch(`${base}/nacos/v3/auth/user/admin`, { method: 'POST', body })).ok
}
