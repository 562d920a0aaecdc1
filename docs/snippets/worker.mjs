import { setTimeout as sleep } from 'node:timers/promises'

const sidecar = process.env.PODLEASE_URL

async function active() {
  if (!sidecar) return false // without podlease, this Pod is never active
  try {
    const reply = await fetch(`${sidecar}/leader`, { method: 'HEAD', signal: AbortSignal.timeout(1000) })
    return reply.status === 200
  } catch { // no reply in time
    return false
  }
}

for (;; await sleep(100))
  if (await active()) console.log('one short step of the work')
