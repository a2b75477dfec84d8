// Follows docs/guides/vault.md with the real Vault: a server in development mode, and its agent.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { parse } from 'yaml'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { curlSettings, expectShownOutput } from '../support/manual/shown-output.ts'
import { freePort } from '../support/network/free-port.ts'
import { fingerprintOf, presentedFingerprint } from '../support/network/presented-certificate.ts'
import { troopProgram } from '../support/node/bundle.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { until } from '../support/wait.ts'

const guide = readFileSync(join(root, 'docs/guides/vault.md'), 'utf8')

describe("Vault's agent, as in the guide", () => {
  const resources = new CleanupStack()
  let group: NodeGroup
  let node: NodeProcess
  let dir: string
  let env: NodeJS.ProcessEnv
  let stopServer: () => Promise<void>

  before(async function () {
    requireProgram(this, 'vault')
    dir = await mkdtemp(join(tmpdir(), 'troop-vault-'))
    resources.defer('folder', () => rm(dir, { recursive: true }))
    await writeFile(join(dir, '.curlrc'), curlSettings)
    group = await NodeGroup.make()
    resources.defer('node', () => group.remove())
    const address = `127.0.0.1:${await freePort()}`
    env = {
      PATH: process.env.PATH,
      HOME: dir,
      VAULT_ADDR: `http://${address}`,
      VAULT_TOKEN: 'for-the-test',
      // At each start, libraries within Vault would look for a cloud's metadata service and a desktop's bus.
      SNOWFLAKE_DISABLE_PLATFORM_DETECTION: 'true',
      DBUS_SESSION_BUS_ADDRESS: 'disabled:',
    }
    const server = `vault server -dev -dev-no-store-token -dev-root-token-id=$VAULT_TOKEN -dev-listen-address=${address}`
    stopServer = await launch(server, env, /Root Token:/)
    for (const step of [1, 2, 3]) await follow(step)
  })
  after(() => resources.release())

  /** Resolves once the program has printed `ready`, with a function that stops it. */
  async function launch(command: string, variables: NodeJS.ProcessEnv, ready: RegExp) {
    const child = spawn('bash', ['-c', `exec 2>&1; exec ${command}`], { cwd: dir, env: variables })
    const closed = once(child, 'close')
    const stop = async () => {
      child.kill()
      await closed
    }
    resources.defer(command, stop)
    let output = ''
    child.stdout.on('data', (chunk) => {
      output += chunk
    })
    await until(() => {
      expect(child.exitCode, output).to.equal(null)
      return ready.test(output)
    })
    return stop
  }

  async function follow(step: number): Promise<void> {
    const text = (guide.split(/^## /m)[step] as string).replaceAll('/etc/troop', dir).replace('"60s"', '"1s"')
    const blocks = text.matchAll(/(?:`([^`\n]+)`[^`\n]*:\n\n)?```(\w+)\n([\s\S]*?)```/g)
    for (const [, name = '', language, content = ''] of blocks) {
      if (content.startsWith('vault agent'))
        await launch(content, { ...env, VAULT_TOKEN: undefined }, /rendered/)
      else if (language === 'sh') await run(content.replace('8443', String(node?.tlsPort)))
      else if (name.endsWith('troop.yml')) await startNode(content)
      else await writeFile(resolve(dir, name), content)
    }
  }

  async function startNode(settings: string): Promise<void> {
    const [admin, tls] = [await freePort(), await freePort()]
    const listeners = { admin_listen: `127.0.0.1:${admin}`, proxy_listen_ssl: `127.0.0.1:${tls}` }
    node = await group.start({ ...parse(settings), ...listeners, workers: 2 })
    env.TROOP_CONFIG = node.configPath
  }

  async function run(commands: string): Promise<void> {
    const script = `troop() { '${process.execPath}' '${troopProgram}' "$@"; }\n${commands}`
    const { stdout } = await promisify(execFile)('bash', ['-euc', script], { cwd: dir, env })
    expectShownOutput(commands, stdout)
  }

  const stored = async () => fingerprintOf(await readFile(join(dir, 'api.crt'), 'utf8'))
  const presented = () => presentedFingerprint(node.tlsPort, 'api.example.com')

  it('renews a certificate under traffic, and no handshake fails or gets a wrong certificate', async () => {
    const expected = [await stored()]
    const seen = [await presented()]
    let isRenewing = true
    const clients = Array.from({ length: 4 }, async () => {
      while (isRenewing) seen.push(await presented().catch(String))
    })
    try {
      for (let renewals = 0; renewals < 2; renewals++) {
        await follow(4)
        const renewed = await stored()
        expected.push(renewed)
        await until(() => seen.slice(-50).every((one) => one === renewed))
      }
    } finally {
      isRenewing = false
      await Promise.all(clients)
    }
    expect([...new Set(seen)]).to.deep.equal(expected)
    expect(node.output).to.not.include('PRIVATE KEY')
  })

  it('leaves a file with which a node starts while Vault is down', async () => {
    await stopServer()
    node.signal('SIGTERM')
    await node.revive()
    expect(await presented()).to.equal(await stored())
  })
})
