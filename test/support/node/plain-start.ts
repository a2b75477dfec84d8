// Starts a node as a container does: with one worker, settings from the environment, and a small Kong
// configuration file.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { inTime, lastLines } from '../wait.ts'
import type { DatastoreAddress } from './node-process.ts'

export interface PlainStart {
  /** Arguments of Node, which end with the program. */
  readonly args: readonly string[]
  /** The directory for the configuration file and the working directory. */
  readonly dir: string
  readonly datastore: DatastoreAddress
  readonly env?: Readonly<Record<string, string>>
}

const kongFile = `_format_version: "3.0"
services:
  - name: orders
    url: http://127.0.0.1:1
    routes:
      - name: orders
        paths:
          - /orders
    plugins:
      - name: key-auth
`

const listeners = ['PROXY', 'ADMIN', 'ADMIN_API', 'CLUSTER']
  .map((name) => `TROOP_${name}_LISTEN`)
  .concat('TROOP_PROXY_LISTEN_SSL', 'TROOP_CLUSTER_LISTEN_RPC')

/** Calls `use` once the node serves, and then stops the node. */
export async function withPlainStart<T>(start: PlainStart, use: (pid: number) => Promise<T>): Promise<T> {
  await writeFile(join(start.dir, 'kong.yml'), kongFile)
  const child = spawn(process.execPath, [...start.args, 'start', '--foreground'], {
    env: environmentOf(start),
  })
  const closed = once(child, 'close')
  try {
    await waitForStart(child)
    return await use(child.pid as number)
  } finally {
    child.kill()
    await inTime(closed, `the end of the node with pid ${child.pid}`)
  }
}

function environmentOf({ dir, datastore, env }: PlainStart): NodeJS.ProcessEnv {
  const { host, port, user, password, database } = datastore
  return {
    ...Object.fromEntries(listeners.map((name) => [name, '127.0.0.1:0'])),
    PATH: process.env.PATH,
    HOME: dir,
    TROOP_WORKERS: '1',
    TROOP_APPLY: join(dir, 'kong.yml'),
    TROOP_POSTGRES_URL: `postgres://${user}:${password}@${host}:${port}/${database}`,
    TROOP_POSTGRES_CONNECT_TIMEOUT: '10s',
    TROOP_POSTGRES_QUERY_TIMEOUT: '10s',
    ...env,
  }
}

function waitForStart(child: ChildProcess): Promise<void> {
  let output = ''
  const started = new Promise<void>((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        output += text
        if (/\[OK\] +Started/.test(output)) resolve()
      })
    }
    child.once('close', (code) => reject(new Error(`the node ended with ${code}:\n${output}`)))
  })
  return inTime(started, 'the start of the node', () => lastLines(output))
}
