// Hands out ports that belong to this process alone, even while nothing listens on them.
//
// The system gives a closed port to the next program that requests any free port. A node keeps connecting to
// the port of a stopped peer, and would then write into the server of another test. So these ports lie below
// the system's range, and below that of the embedded Postgres. A process owns a block of them for as long as
// it listens on the block's first port.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { canBind } from '../../../src/base/os/port.ts'

const host = '127.0.0.1'
const firstPort = 10_000
const blockSize = 100
const blockCount = 100

const ports = ownPorts()

/** Never returns a port twice, nor one that another running test has got. */
export async function freePort(): Promise<number> {
  const { value } = await ports.next()
  if (value === undefined) throw new Error(`the ${blockSize * blockCount} ports from ${firstPort} are taken`)
  return value
}

/** Returns `host:port`, for a setting. */
export async function freeAddress(): Promise<string> {
  return `${host}:${await freePort()}`
}

async function* ownPorts(): AsyncGenerator<number, undefined> {
  for (let i = 0; i < blockCount; i++) {
    const start = firstPort + ((process.pid + i) % blockCount) * blockSize
    if (!(await tryReserve(start))) continue
    for (let port = start + 1; port < start + blockSize; port++) if (await canBind({ host, port })) yield port
  }
}

function tryReserve(port: number): Promise<boolean> {
  const server = createServer((socket) => socket.destroy()).unref()
  return once(server.listen(port, host), 'listening').then(
    () => true,
    () => false,
  )
}
