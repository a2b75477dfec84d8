import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { openHost } from '../../../src/node/steps/host.ts'
import { NodeLifecycle } from '../../../src/node/steps/node-lifecycle.ts'
import { loadConfig } from '../../../src/settings/config.ts'

describe('the host process of a node', () => {
  let dir: string
  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-host-'))
  })
  after(() => rm(dir, { recursive: true, force: true }))

  it('handles signals for as long as commands can find its pid file', async () => {
    const ports = ['PROXY_LISTEN', 'PROXY_LISTEN_SSL', 'ADMIN_LISTEN', 'ADMIN_API_LISTEN', 'CLUSTER_LISTEN']
    const anyPort = [...ports, 'CLUSTER_LISTEN_RPC'].map((name) => [`TROOP_${name}`, '127.0.0.1:0'])
    const env = { ...Object.fromEntries(anyPort), TROOP_WORKING_DIR: dir }
    const { config } = await loadConfig({ path: '/dev/null', env })
    const life = new NodeLifecycle()
    const before = process.listenerCount('SIGQUIT')
    const handlers = () => process.listenerCount('SIGQUIT') - before
    const { nodeFiles } = await openHost(
      { config, configPath: undefined, report() {}, foreground: false },
      life,
    )
    const release = nodeFiles.release.bind(nodeFiles)
    let atRelease = 0
    nodeFiles.release = async () => {
      await release()
      atRelease = handlers()
    }
    await life.resources.release()
    expect([atRelease, handlers()]).to.deep.equal([1, 0])
  })
})
