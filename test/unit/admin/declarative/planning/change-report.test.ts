import { expect } from 'chai'
import { readGateway } from '../../../../../src/admin/declarative/declarative.ts'
import { reportChange } from '../../../../../src/admin/declarative/planning/change-report.ts'
import { planChanges } from '../../../../../src/admin/declarative/planning/plan.ts'
import { systemClock } from '../../../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { planLines } from '../../../../../src/cli/config/change-list.ts'
import { GatewayModel } from '../../../../../src/model/model.ts'
import type { Entity } from '../../../../../src/model/schema.ts'
import { pluginTypes } from '../../../../../src/node/host/plugins.ts'

type Release = readonly [file: JsonObject, value?: string]

describe('the masked plan of a file', () => {
  const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })

  /** `$V` in the file stands for `value`. */
  async function plan([file, value = '']: Release, stored: ReadonlyMap<string, Row[]>) {
    const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', ...file }))
    const options = { model, environment: { V: value }, fillsAll: true }
    const { entries, errors, secrets } = await readGateway([{ name: 'kong.json', bytes }], options)
    expect(errors.map(String)).to.deep.equal([])
    return {
      ...planChanges({ ...model, entries, stored, scope: {}, nowMs: 1e12, random: systemRandom }),
      secrets,
    }
  }

  async function linesOf(first: Release, second?: Release): Promise<string[]> {
    const created = await plan(first, new Map())
    const byKind = [...Map.groupBy(created.changes, ({ kind }) => kind)]
    const stored = new Map(byKind.map(([kind, some]) => [kind, some.map(({ after }) => after as Row)]))
    const { changes, nameOf, secrets: files } = second ? await plan(second, stored) : created
    const reports = changes.map((change) =>
      reportChange(change, model.entities.get(change.kind) as Entity, nameOf, { files }),
    )
    return planLines({ changes: reports }, (_, text) => text).map((line) => line.replace(/ +/g, ' '))
  }

  const adding = (...headers: string[]) => ({
    plugins: [{ name: 'request-transformer', config: { add: { headers } } }],
  })
  const changed = '~ plugin request-transformer config.add.headers'

  it('shows the names of changed headers, even if another header is added', async () => {
    const before = adding('A:old', 'B:same')
    expect(await linesOf([before], [adding('A:new', 'B:same')])).to.deep.equal([`${changed} changes: A`])
    expect(await linesOf([before], [adding('A:new', 'B:same', 'C:1')])).to.deep.equal([
      `${changed} + C:******, changes: A`,
    ])
    expect(await linesOf([before], [adding('A:$V', 'C:1'), 'new'])).to.deep.equal([
      `${changed} changes: A, B, C`,
    ])
  })

  it('hides the old and the new value of a variable, however short or empty it is', async () => {
    const cases: [fields: JsonObject, old: string, next: string, field: string][] = [
      [{ url: '$V' }, 'http://a.test/old', 'http://a.test', 'path ****** -> none'],
      [{ url: 'http://a.test/bot$V' }, '1', '2', 'path changes'],
      [{ url: 'http://a.test:$V' }, '81', '80', 'port changes'],
      [{ host: 'a.test', tags: ['a', 'x$V'] }, '1', '2', 'tags changes'],
    ]
    for (const [fields, old, next, field] of cases) {
      const file = { services: [{ name: 'shop', ...fields }] }
      expect(await linesOf([file, old], [file, next])).to.deep.equal([`~ service shop ${field}`])
    }
  })

  it('hides the old name of an entity that a variable renames', async () => {
    const file = { consumers: [{ username: 'ann', jwt_secrets: [{ key: '$V', secret: 'same' }] }] }
    expect(await linesOf([file, 'old-key'], [file, 'new-key'])).to.deep.equal([
      '~ jwt secret ****** key changes',
    ])
  })

  it('shows a name that only equals a variable, and hides one that a variable fills', async () => {
    const routes = [{ name: 'all', paths: ['/'] }]
    expect(await linesOf([{ services: [{ name: 'shop', host: '$V', routes }] }, 'shop'])).to.deep.equal([
      '+ service shop http://******',
      '+ route all /, to shop',
    ])
    expect(await linesOf([{ services: [{ name: 'in-$V', host: 'a.test', routes }] }, 'eu'])).to.deep.equal([
      '+ service in-****** http://a.test',
      '+ route all /, to in-******',
    ])
  })
})
