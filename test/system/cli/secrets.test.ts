// No command prints a secret unless the user requests it. A new command runs here without arguments, and a
// new field gets the secret marker from its declaration.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { commands } from '../../../commands/index.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import {
  filledFile,
  invalidFile,
  markedRelease,
  markedVariables,
} from '../../support/model/marked-deployment.ts'
import { addMarkedApis, marker, showsSecret } from '../../support/model/marked-secrets.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

type Name = keyof typeof commands

/** These print secrets on purpose, or manage a node or its keys and describe no configuration. */
const notRun: readonly Name[] = [
  ...([
    'config:export',
    'config:db-export',
    'hybrid:gen-cert',
    'cluster:rotate-key',
    'keyring:activate',
  ] as const),
  ...([
    'start',
    'restart',
    'stop',
    'quit',
    'dev',
    'migrations:reset',
    'plugin:create',
    'plugin:test',
  ] as const),
]

/** With `--show-secrets`, these show the strings of custom plugins, and still no declared secret. */
const showsOnlyCustomStrings: readonly Name[] = ['history', 'undo']

/** Arguments, and a text that shows that the command has described something. */
type Use = readonly [args: string, expected: string]

const uses: Partial<Record<Name, readonly Use[]>> = {
  'config:apply': [
    ['3.yml --dry-run --prune', 'config.add.headers'],
    ['filled.yml --dry-run --shadow 1s', 'route filled'],
    ['faulty.yml', 'config.add.headers[0]'],
  ],
  'config:diff': [
    ['3.yml filled.yml', 'healthchecks.active.headers'],
    ['FIRST', 'config.add.headers'],
  ],
  'config:validate': [
    ['faulty.yml', 'config.add.headers[0]'],
    ['filled.yml', 'paths[0]'],
  ],
  'config:import': [['faulty.yml --force', 'config.add.headers[0]']],
  'config:db-import': [['faulty.yml', 'config.add.headers[0]']],
  'config:from-apis': [['--dry-run', 'request-transformer']],
  explain: [
    [`http://a.test/open?apikey=${marker}`, '/******?apikey=REDACTED&name=******&own=******'],
    ['http://a.test/bare', '?******'],
  ],
  history: [
    ['', 'config.access'],
    ['FIRST', 'plugin'],
  ],
  undo: [['SECOND --dry-run', 'config.add.headers']],
  tail: [['--count 4', '/open']],
  failures: [['', '/bare']],
}

describe('the secrets of the configuration in the output of commands @slow', () => {
  const resources = new AsyncDisposableStack()
  const positions: number[] = []
  let group: NodeGroup
  let node: NodeProcess
  let line: CommandLine

  before(async () => {
    group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    line = resources.adopt(await CommandLine.on(group.database), (made) => made.remove())
    node = await group.start()
    const releases = [1, 2, 3].map((release) => [release, markedRelease(release, group.upstream.url)])
    for (const [name, text] of [...releases, ['filled', filledFile], ['faulty', invalidFile]])
      await writeFile(join(line.dir, `${name}.yml`), String(text))
    await addMarkedApis((request, body?: JsonObject) => node.ask('POST', request.slice('POST '.length), body))
    await node.ask('POST', '/apis', {
      name: 'bare',
      request_path: '/bare',
      upstream_url: `http://127.0.0.1:1/?a=${marker}`,
    })
    for (const release of [1, 2]) {
      const output = await troop(`config apply ${release}.yml --yes --json`, release)
      expect(secretLines(output)).to.deep.equal([])
      expect(output).to.include('"saved"')
      positions.push(Number(/"position": ?(\d+)/.exec(output)?.[1]))
    }
    const traffic = setInterval(() => {
      for (const path of ['/open', '/bare']) node.call(`${path}?apikey=${marker}`).catch(() => undefined)
    }, 250)
    resources.defer(() => clearInterval(traffic))
  })
  after(() => resources.disposeAsync())

  async function troop(command: string, release = 3): Promise<string> {
    const known: Record<string, unknown> = { FIRST: positions[0], SECOND: positions[1] }
    const words = command
      .split(' ')
      .filter(Boolean)
      .map((word) => (word.endsWith('.yml') ? join(line.dir, word) : String(known[word] ?? word)))
    const variables = { ...markedVariables(release, group.upstream.url), TROOP_CONFIG: node.configPath }
    const { stdout, stderr } = await line.runIn(variables, words)
    return stdout + stderr
  }

  const secretLines = (output: string) => output.split('\n').filter(showsSecret)

  for (const [name, { flags = {} }] of Object.entries(commands) as [Name, { flags?: object }][]) {
    if (notRun.includes(name)) continue
    it(`do not appear in ${name}`, async () => {
      for (const [args, expected] of uses[name] ?? [['', '']]) {
        const command = `${name.replace(':', ' ')} ${args}`
        const forms = 'json' in flags ? [command, `${command} --json`] : [command]
        const outputs = await Promise.all(forms.map((form) => troop(form)))
        expect(outputs.flatMap(secretLines), command).to.deep.equal([])
        expect(outputs.join(), command).to.include(expected)
      }
    })
    if (!('show-secrets' in flags)) continue
    const [args, expected = ''] = uses[name]?.[0] ?? []
    const runWithFlag = () => troop(`${name.replace(':', ' ')} ${args} --show-secrets --json`)
    if (showsOnlyCustomStrings.includes(name))
      it(`do not appear in ${name} with --show-secrets`, async () => {
        const output = await runWithFlag()
        expect(secretLines(output)).to.deep.equal([])
        expect(output).to.include(expected)
      })
    else
      it(`appear in ${name} with --show-secrets`, async () => {
        expect(await runWithFlag())
          .to.include(marker)
          .and.not.include('PRIVATE KEY')
      })
  }

  it('are masked, while the names of changed fields and headers stay visible', async () => {
    const plan = await troop('config apply 3.yml --dry-run')
    expect(plan).to.match(/on route open +config\.add\.headers changes: Authorization\n/)
    expect(plan).to.match(/pre-function on .* config\.access changes\n/)
    const shown = await troop('config apply 3.yml --dry-run --show-secrets')
    expect(shown).to.include(
      `+ Authorization:Bearer ${marker}-token-3 - Authorization:Bearer ${marker}-token-2`,
    )
  })

  it('are masked before and after a change if a variable fills an ordinary field', async () => {
    const created = await troop('config apply filled.yml --yes', 1)
    expect(created).to.match(/\+ service by-\*{6} +http:\/\/\*{6}\n/)
    const changed = await troop('config apply filled.yml --yes', 2)
    expect(changed).to.match(/~ service by-\*{6} +path changes\n/)
    expect(secretLines(created + changed)).to.deep.equal([])
  })

  it("do not appear in the node's log", () => {
    expect(secretLines(node.output)).to.deep.equal([])
  })
})
