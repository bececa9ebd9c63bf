// Ports and waiting, for all tests of the console.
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
