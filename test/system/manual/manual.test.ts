// The examples of docs/reference/plugins.md and docs/reference/plugins/, as readers try them: a node gets the
// file, and the commands below it print the statuses and lines that the page shows.
import { spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { curlSettings, expectShownOutput } from '../../support/manual/shown-output.ts'
import { UdpSink } from '../../support/network/udp-sink.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { MockProvider } from '../../support/plugins/mock-provider.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'
import { findProgram, requireProgram } from '../../support/programs/program.ts'
import { Slapd } from '../../support/programs/slapd.ts'
import { root } from '../../support/sources.ts'
import { until } from '../../support/wait.ts'

interface Example {
  /** The title of the page and of its section. */
  readonly title: string
  readonly file: string
  readonly commands: string
}

const pages = [
  'plugins.md',
  ...readdirSync(join(root, 'docs/reference/plugins')).map((name) => `plugins/${name}`),
]
const examples = pages.flatMap((page): Example[] => {
  const all = readFileSync(join(root, 'docs/reference', page), 'utf8')
  return [...all.matchAll(/```yaml\n([^`]*)```\n\n```sh\n([^`]*)```/g)].map(
    ({ index, 1: file = '', 2: commands = '' }) => ({
      title: `${page}, ${all
        .slice(0, index)
        .match(/^#+ .*$/gm)
        ?.at(-1)}`,
      file,
      commands,
    }),
  )
})
/** The service and the route on which the other examples build. */
const [{ file: base } = { file: '' }] = examples

describe('examples of the manual', () => {
  const resources = new CleanupStack()
  let dir: string
  let node: NodeProcess
  let spans: Upstream
  let logs: Upstream
  let datagrams: UdpSink
  /** Keyed by the port numbers in the pages. */
  let ports: Readonly<Record<string, number>>

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-manual-'))
    resources.defer('directory', () => rm(dir, { recursive: true, force: true }))
    const database = await testDatabase()
    resources.defer('database', () => database.drop())
    // Replaces the syslog program, so that nothing reaches the syslog of this machine.
    const logger = join(dir, 'bin', 'logger')
    await mkdir(join(dir, 'bin'))
    await writeFile(logger, '#!/bin/sh\nexec cat > /dev/null\n')
    await chmod(logger, 0o755)
    const env = { PATH: [join(dir, 'bin'), process.env.PATH].join(delimiter) }
    // /dev/stdout can be opened if it is a pipe, as in a container, but not the socket that child processes
    // get.
    const through = ['bash', '-c', 'exec "$@" > >(exec cat)', 'bash']
    node = await NodeProcess.prepare(database, {}, { env, through })
    resources.defer('node', () => node.remove())
    await node.launch()
    const upstream = resources.use('upstream', await new Upstream().start())
    logs = resources.use('log server', await new Upstream().start())
    datagrams = resources.use('datagrams', await new UdpSink().start())
    spans = resources.use('receiver of spans', await new Upstream().start())
    const judge = resources.use('service of forward-auth', await new Upstream().start())
    judge.answer = ({ headers }, response) => response.writeHead(headers.cookie ? 200 : 302).end()
    const issuer = resources.use('OpenID issuer', await new ScriptedIssuer().start())
    const slapd = findProgram('slapd')
    const people = { einstein: 'relativity' }
    const directory = slapd && resources.use('directory server', await Slapd.start(slapd, { people }))
    ports = {
      8009: upstream.port,
      50051: upstream.port,
      11434: resources.use('model', await new MockProvider().start()).port,
      9001: logs.port,
      8125: datagrams.port,
      9091: judge.port,
      8180: issuer.port,
      4318: spans.port,
      9411: spans.port,
      // The issuer of acme fails here. test/clients/acme.test.ts runs the example against a real one.
      14000: judge.port,
      ...(directory && { 389: directory.port }),
    }
    const listeners = { 8000: portOf(node.proxy), 8002: portOf(node.gatewayAdmin), 8443: node.tlsPort }
    const connections = Object.entries(listeners).map(
      ([shown, port]) => `connect-to = "127.0.0.1:${shown}:127.0.0.1:${port}"\n`,
    )
    await writeFile(join(dir, '.curlrc'), `${curlSettings}include\n${connections.join('')}`)
  })
  after(() => resources.release())

  /** Records of requests that have arrived somewhere. */
  const records = () =>
    logs.connections + datagrams.all.length + [...node.output.matchAll(/"upstream_uri"/g)].length

  async function apply(files: readonly string[]): Promise<void> {
    const withPorts = files.map((file, i) => ({
      name: `${i}.yml`,
      text: file.replace(/\b\d+\b/g, (port) => String(ports[port] ?? port)),
    }))
    const { body } = await node.askGateway('POST', '/config/apply', { files: withPorts, prune: true })
    expect(body.outcome, JSON.stringify(body.errors)).to.equal('saved')
  }

  async function run(commands: string): Promise<string> {
    const env = { PATH: process.env.PATH, CURL_HOME: dir }
    const child = spawn('bash', ['-euc', commands], { cwd: dir, env, stdio: ['ignore', 'pipe', 'inherit'] })
    return text(child.stdout)
  }

  for (const { title, file, commands } of examples) {
    it(`gives the responses of ${title}`, async function () {
      if (file.includes('389')) requireProgram(this, 'slapd')
      await apply(file === base ? [base] : [base, file])
      const before = records()
      const batches = spans.requests
      expectShownOutput(commands, await run(commands))
      if (/9001|8125|stdout/.test(file)) await until(() => records() > before)
      if (/4318|9411/.test(file)) await until(() => spans.requests > batches)
    })
  }

  it('has an example on each page', () => {
    const missing = pages.filter((page) => !examples.some(({ title }) => title.startsWith(page)))
    expect(missing).to.deep.equal([])
  })
})

function portOf(url: string): number {
  return Number(new URL(url).port)
}
