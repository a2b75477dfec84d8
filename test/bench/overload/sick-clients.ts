// The clients of the unhealthy ("sick") service, in a process of their own: `node sick-clients.ts <port>
// <fault> <count>`. They wait as long as a request takes. After a response or a closed connection, each
// client retries in about a second.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { Agent, type ClientRequest, request } from 'node:http'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { stopProgram } from '../everyday/programs.ts'
import { delayedPath } from './services.ts'

const uploaded = Buffer.alloc(512 * 1024)

const faults = {
  hangs: (port: number, agent: Agent) => begin(port, agent, 'GET', delayedPath(3_600_000)).end(),
  'takes 3 s': (port: number, agent: Agent) => begin(port, agent, 'GET', delayedPath(3000)).end(),
  'gets uploads that stall': (port: number, agent: Agent) => {
    const upload = begin(port, agent, 'POST', delayedPath(0))
    upload.write(uploaded)
    return upload
  },
}
export type Fault = keyof typeof faults
export const faultNames = Object.keys(faults) as Fault[]

const pauseMs = 1000

/** Resolves once the process has loaded its code, which would delay the probe on the same core. */
export async function startSickClients(port: number, fault: Fault, count: number): Promise<AsyncDisposable> {
  const child = spawn(process.execPath, [import.meta.filename, `${port}`, fault, `${count}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  await once(child.stdout, 'data')
  return { [Symbol.asyncDispose]: () => stopProgram(child) }
}

function begin(port: number, agent: Agent, method: string, path: string): ClientRequest {
  return request({ host: '127.0.0.1', port, agent, method, path })
}

async function runClient(port: number, fault: Fault): Promise<never> {
  const agent = new Agent({ keepAlive: true })
  for (;;) {
    await systemClock.sleep(2 * pauseMs * systemRandom.fraction())
    const sent = faults[fault](port, agent)
    await new Promise((resolve) => {
      sent.on('error', resolve)
      sent.once('response', (response) => response.on('error', resolve).once('end', resolve).resume())
    })
    if (!sent.writableEnded) sent.destroy()
  }
}

if (import.meta.main) {
  const [port, fault, count] = process.argv.slice(2)
  for (let n = 0; n < Number(count); n++) void runClient(Number(port), fault as Fault)
  process.stdout.write('started\n')
}
