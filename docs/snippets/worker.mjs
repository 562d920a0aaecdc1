import { get } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const sidecar = process.env.PODLEASE_URL

/** @returns {Promise<boolean>} */
async function active() {
  if (!sidecar) return false // without podlease, this Pod is never active
  return new Promise(resolve => {
    // Unlike fetch, a request without the shared agent never goes through a proxy.
    get(`${sidecar}/leader`, { agent: false, signal: AbortSignal.timeout(1000) }, reply => {
      reply.resume()
      resolve(reply.statusCode === 200)
    }).on('error', () => resolve(false)) // no reply in time
  })
}

for (;; await sleep(100))
  if (await active()) console.log('one short step of the work')
