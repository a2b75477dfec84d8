// Checks the test selection of `npm test`: each shipped plugin, command and Admin route occurs in a test that
// it runs. This check reads the text of the tests, so it notices a feature whose last test has moved to
// `.ci/run`, not a weak test.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { commands } from '../../commands/index.ts'
import { ChangeLog } from '../../src/admin/history/change-log.ts'
import type { Database } from '../../src/datastore/postgres/database.ts'
import { kong08Plugins } from '../../src/kong08/plugins/plugins.ts'
import { gatewayPlugins } from '../../src/plugins/shipped/plugins.ts'
import { MemoryStore } from '../../src/testing/memory-store.ts'
import { startAdmin } from '../support/admin/admin.ts'
import { startGatewayAdmin } from '../support/admin/gateway-admin.ts'
import { root, withoutComments } from '../support/sources.ts'
import { jobsOf, slowTag } from './jobs.ts'

/** Commands that only `.ci/run` has, with the reason. */
const commandsLeftOut: Readonly<Record<string, string>> = {
  dev: 'starts a Postgres and three nodes of its own; test/system/manual/npm-start.test.ts runs it',
}

describe('the tests of npm test', () => {
  let tests: string
  let systemTests: string

  before(() => {
    const files = jobsOf('everyday').flatMap(({ files }) => files)
    tests = textOf(files.filter((file) => join(root, file) !== import.meta.filename))
    systemTests = textOf(files.filter((file) => file.startsWith('test/system/')))
  })

  it('mention each shipped plugin', () => {
    const names = [...gatewayPlugins, ...kong08Plugins].map(({ name }) => name)
    expect(names.filter((name) => !tests.includes(`'${name}'`))).to.deep.equal([])
  })

  it('run each command as a process', () => {
    // A call has the words as arguments or, for `kong`, in one string with Kong's spelling.
    const callOf = (id: string) =>
      new RegExp(
        `(troop\\(|expectCode\\(\\d, |run\\(\\[)\\s*'${id.replace(':', "(',\\s+'| )").replace('-', '[-_]')}[' ]`,
      )
    const missing = Object.keys(commands).filter((id) => !callOf(id).test(systemTests))
    expect(missing).to.have.members(Object.keys(commandsLeftOut))
  })

  it('mention each path of the Admin API for services and routes', async () => {
    // The history routes exist only with a change log. Listing them reads no database.
    const changeLog = new ChangeLog({} as Database)
    const admin = await startGatewayAdmin({ store: new MemoryStore(), plugins: [], changeLog })
    expect(await missingPaths(admin)).to.deep.equal([])
  })

  it("mention each path of Kong 0.8's Admin API", async () => {
    expect(await missingPaths(await startAdmin(new MemoryStore(), { plugins: kong08Plugins }))).to.deep.equal(
      [],
    )
  })

  it('exclude the tests and groups with the slow tag, and no others', () => {
    const tagged = [
      `  it('a ${slowTag}', () => {`,
      '    one()',
      '',
      '  })',
      '  describe(',
      `    'b ${slowTag}',`,
      '    two,',
      '  )',
    ]
    const text = withoutTagged([...tagged, "  it('c', three)"].join('\n'))
    expect(text.match(/one|two|three/g)).to.deep.equal(['three'])
  })

  /** Stops the Admin API, and returns the paths of its specification that no test has. */
  async function missingPaths(admin: { origin: string; stop(): Promise<void> }): Promise<string[]> {
    const response = await fetch(`${admin.origin}/openapi.json`)
    const { paths } = (await response.json()) as { paths: object }
    await admin.stop()
    const named = [...new Set(tests.replace(/\$\{[^{}]*\}/g, '$').match(/(?<=['`$ ])\/[^\s'`?]*/g))]
    return Object.keys(paths).filter((path) => {
      const pattern = new RegExp(`^${path.replace(/\{\w+\}/g, '[^/]+')}/?$`)
      return !named.some((one) => pattern.test(one))
    })
  }
})

function textOf(files: readonly string[]): string {
  return files
    .map((file) => withoutTagged(withoutComments(readFileSync(join(root, file), 'utf8'))))
    .join('\n')
}

/**
 * Removes each call whose title has the tag. Biome indents the rest of a call by more than its first line.
 */
function withoutTagged(code: string): string {
  return code.replace(new RegExp(`^( *)[\\w.]+\\(\\s*['"\`].*${slowTag}.*(\\n(\\1 .*)?$)*`, 'gm'), '')
}
