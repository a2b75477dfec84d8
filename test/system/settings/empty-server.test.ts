// An empty address of Postgres, as a compose file with an optional variable passes it. The cases build on
// each other.
import { execFile } from 'node:child_process'
import { chmod } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { troopProgram } from '../../support/node/bundle.ts'
import { NodeProcess, patientPostgres } from '../../support/node/node-process.ts'

describe('a node with an empty Postgres URL', () => {
  const emptyUrl = { TROOP_POSTGRES_URL: '' }
  let node: NodeProcess

  before(async () => {
    const noServer = { host: '', port: 0, user: '', password: '', database: '' }
    node = await NodeProcess.prepare(noServer, {})
    const embedded = { ...patientPostgres, embedded_dir: join(node.dir, 'postgres') }
    await node.configure({ database: null, postgres: embedded })
    // The embedded Postgres runs under another account than root.
    await chmod(node.dir, 0o755)
    await troop({}, 'migrations', 'up')
  })
  after(async () => {
    await stop()
    await node.remove()
  })

  const troop = (env: object, ...words: string[]) =>
    promisify(execFile)(process.execPath, [troopProgram, ...words, '-c', node.configPath], {
      env: { ...process.env, ...env },
    })

  async function stop(): Promise<void> {
    node.signal('SIGTERM')
    await node.ended()
  }

  it('does not migrate or start an embedded database without routes, and reports the empty URL as the error', async () => {
    for (const words of [['migrations', 'up'], ['start']]) {
      const { code, stdout, stderr } = await troop(emptyUrl, ...words).catch((error) => error)
      expect(code, words[0]).equal(1)
      expect(stdout + stderr)
        .match(/\[ERR\].*postgres\.url: is empty/)
        .and.include('database: off')
    }
  })

  it('serves the routes of its embedded database', async () => {
    await node.launch()
    await node.askGateway('POST', '/routes', { name: 'kept', paths: ['/'] })
    await stop()
    node.how = { env: emptyUrl }
    await node.launch()
    expect((await node.askGateway('GET', '/routes/kept')).status).equal(200)
  })
})
