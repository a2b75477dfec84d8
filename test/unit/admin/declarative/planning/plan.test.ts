import { expect } from 'chai'
import fc from 'fast-check'
import { readGateway } from '../../../../../src/admin/declarative/declarative.ts'
import type { Entry } from '../../../../../src/admin/declarative/entry.ts'
import { reportChange } from '../../../../../src/admin/declarative/planning/change-report.ts'
import { keyOf, type StoredRows, uniqueKeys } from '../../../../../src/admin/declarative/planning/matching.ts'
import { type Plan, planChanges, type Scope } from '../../../../../src/admin/declarative/planning/plan.ts'
import { systemClock } from '../../../../../src/base/clock.ts'
import type { Json, JsonObject, Row } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { GatewayModel } from '../../../../../src/model/model.ts'
import { pluginTypes } from '../../../../../src/node/host/plugins.ts'
import { configuration, entriesOf, kinds, model } from '../../../../support/admin/gateway-entries.ts'
import { itHolds } from '../../../../support/property.ts'

const { entities } = model

function plan(entries: readonly Entry[], stored: StoredRows, scope: Scope = { prune: true }): Plan {
  return planChanges({ entities, entries, stored, scope, nowMs: 1e12, random: systemRandom })
}

/** Does what the transaction does, and rejects what Postgres would. */
function apply({ changes, followers, conflicts }: Plan, stored: StoredRows): StoredRows {
  expect(conflicts.map(({ message }) => message)).to.deep.equal([])
  const rows = new Map(kinds.map((kind) => [kind, new Map(stored.get(kind)?.map((row) => [row.id, row]))]))
  const all = [...changes, ...followers]
  const touched = new Set<string>()
  for (const { kind, before, after } of all) {
    const table = rows.get(kind) as Map<Json | undefined, Row>
    const name = `${kind} ${(before ?? after)?.id}`
    expect(touched.has(name), `${name} is written once`).to.equal(false)
    touched.add(name)
    if (after && after.id !== before?.id)
      expect(table.has(after.id), `${kind} ${after.id} is free`).to.equal(false)
  }
  for (const { kind, before, after } of all) {
    const table = rows.get(kind) as Map<Json | undefined, Row>
    if (before) table.delete(before.id)
    if (after) table.set(after.id, after)
  }
  for (const [kind, table] of rows) {
    const entity = entities.get(kind) as Entry['entity']
    for (const fields of uniqueKeys(entity)) {
      const keys = [...table.values()].flatMap((row) => keyOf(fields.map((field) => row[field])) ?? [])
      expect(new Set(keys).size, `${kind} ${fields} are unique`).to.equal(keys.length)
    }
    for (const [field, { reference }] of Object.entries(entity.fields))
      for (const row of reference ? table.values() : [])
        if (row[field])
          expect(rows.get(reference as string)?.has(row[field]), `${kind} ${field}`).to.equal(true)
  }
  return new Map([...rows].map(([kind, table]) => [kind, [...table.values()]]))
}

/**
 * Returns the rows without generated fields, and with each reference replaced by the content of the row that
 * it refers to.
 */
function contentOf(stored: StoredRows): Json {
  const content = (kind: string, id: Json | undefined): Json => {
    const row = stored.get(kind)?.find((row) => row.id === id)
    return row ? describe(kind, row) : null
  }
  const describe = (kind: string, row: Row): Json => {
    const { fields } = entities.get(kind) as Entry['entity']
    const shown = Object.entries(row).map(([name, value]) => {
      const { reference, auto } = fields[name] ?? {}
      return [name, reference ? content(reference, value) : auto ? null : (value as Json)]
    })
    return Object.fromEntries(shown)
  }
  return kinds.map((kind) =>
    (stored.get(kind) ?? []).map((row) => JSON.stringify(describe(kind, row))).sort(),
  )
}

describe('the plan for a configuration file', () => {
  it('deletes the certificates of acme only if their tag is selected', () => {
    const tags = ['managed-by-acme']
    const stored = new Map<string, Row[]>([
      ['certificates', [{ id: 'c', cert: '', tags }]],
      ['snis', [{ id: 's', name: 'a.test', certificate: 'c', tags }]],
    ])
    expect(plan([], stored).changes).to.deep.equal([])
    expect(plan([], stored, { tags }).changes.map(({ kind }) => kind)).to.have.members([
      'certificates',
      'snis',
    ])
  })

  itHolds('brings a gateway to the state of any file, from any previous state', 300, (numRuns) => {
    const check = fc.property(configuration, configuration, (one, other) => {
      const [a, b] = [entriesOf(one), entriesOf(other)]
      const first = apply(plan(a, new Map()), new Map())
      const second = apply(plan(b, first), first)
      const third = apply(plan(a, second), second)
      expect(contentOf(third)).to.deep.equal(contentOf(first))
      for (const entry of a) {
        const { id, key } = entry.fields
        const rows = third.get(entry.entity.name) ?? []
        if (id) expect(rows.some((row) => row.id === id)).to.equal(true)
        if (key && entry.entity.name === 'keyauth_credentials')
          expect(rows.some((row) => row.key === key)).to.equal(true)
      }
      const again = plan(a, third)
      expect([again.changes, again.followers, again.kept]).to.deep.equal([[], [], a.length])
    })
    fc.assert(check, { numRuns, seed: 1 })
  })

  itHolds(
    'deletes the entities that files created and no longer contain, and nothing else',
    200,
    (numRuns) => {
      let [deleted, kept] = [0, 0]
      const check = fc.property(configuration, configuration, configuration, (byHand, one, other) => {
        const present = apply(plan(entriesOf(byHand), new Map()), new Map())
        const first = plan(entriesOf(one), present, { created: [] })
        fc.pre(first.conflicts.length === 0)
        expect(first.changes.filter(({ action }) => action === 'delete')).to.deep.equal([])
        const between = apply(first, present)
        const second = plan(entriesOf(other), between, { created: first.created })
        fc.pre(second.conflicts.length === 0)
        const removed = second.changes.flatMap(({ action, kind, before }) =>
          action === 'delete' ? [`${kind} ${before?.id}`] : [],
        )
        expect(first.created).to.include.members(removed)
        const after = apply(second, between)
        const left = kinds.flatMap((kind) => (after.get(kind) ?? []).map(({ id }) => `${kind} ${id}`))
        expect(second.created).to.include.members(first.created.filter((name) => left.includes(name)))
        deleted += removed.length
        kept += left.length - second.created.length
      })
      fc.assert(check, { numRuns, seed: 1 })
      expect(Math.min(deleted, kept)).to.be.above(numRuns / 2)
    },
  )

  it('generates the secrets of a plugin only once', () => {
    const { entities } = new GatewayModel({
      plugins: pluginTypes([]),
      clock: systemClock,
      random: systemRandom,
    })
    const [entry] = entriesOf({ plugins: [{ fields: { name: 'session', config: { storage: 'kong' } } }] })
    const entries = [{ ...(entry as Entry), entity: entities.get('plugins') as Entry['entity'] }]
    const options = { entities, entries, scope: {}, nowMs: 1e12, random: systemRandom }
    const [change] = planChanges({ ...options, stored: new Map() }).changes
    const row = change?.after as Row
    expect((row.config as JsonObject).secret).match(/^[0-9a-f]{32}$/)
    expect(planChanges({ ...options, stored: new Map([['plugins', [row]]]) }).changes).deep.equal([])
  })

  it("keeps a session's secret if the file has the placeholder of the schema", async () => {
    const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
    const plugins = [{ name: 'session', config: { secret: '<random>' } }]
    const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', plugins }))
    const changesOf = async (stored: StoredRows) => {
      const { entries } = await readGateway([{ name: 'kong.json', bytes }], { model, environment: {} })
      return planChanges({ ...model, entries, stored, scope: {}, nowMs: 1e12, random: systemRandom }).changes
    }
    const row = (await changesOf(new Map()))[0]?.after as Row
    expect((row.config as JsonObject).secret).match(/^[0-9a-f]{32}$/)
    expect(await changesOf(new Map([['plugins', [row]]]))).deep.equal([])
  })

  it('reports no secret that is in a list', async () => {
    const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
    const config = { issuer: 'https://issuer.test', client_id: ['gateway'], client_secret: ['hidden'] }
    const file = { _format_version: '3.0', plugins: [{ name: 'openid-connect', config }] }
    const bytes = Buffer.from(JSON.stringify(file))
    const { entries } = await readGateway([{ name: 'kong.json', bytes }], { model, environment: {} })
    const { changes, nameOf } = planChanges({
      ...model,
      entries,
      stored: new Map(),
      scope: {},
      nowMs: 1e12,
      random: systemRandom,
    })
    const reports = changes.map((change) =>
      reportChange(change, model.entities.get('plugins') as Entry['entity'], nameOf),
    )
    expect(JSON.stringify(reports)).include('config.client_secret').and.not.include('hidden')
  })

  it('gives identical plugins different generated secrets', async () => {
    const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
    const services = ['a', 'b'].map((name) => ({ name, host: 'a.test', plugins: [{ name: 'session' }] }))
    const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', services }))
    const { entries } = await readGateway([{ name: 'kong.json', bytes }], { model, environment: {} })
    const { changes } = planChanges({
      ...model,
      entries,
      stored: new Map(),
      scope: {},
      nowMs: 1e12,
      random: systemRandom,
    })
    const secrets = changes.flatMap(({ after }) => (after?.config as JsonObject | undefined)?.secret ?? [])
    expect(new Set(secrets).size).to.equal(2)
  })

  it('reports no generated key, since the next plan generates another', () => {
    const entity = entities.get('jwt_secrets') as Entry['entity']
    const [consumer] = entriesOf({ consumers: [{ fields: { username: 'bob' } }] }) as [Entry]
    const secrets = [{}, { key: 'given' }].map((fields) => ({
      ...consumer,
      entity,
      fields,
      references: new Map([['consumer', consumer]]),
    }))
    const { changes, nameOf } = plan([consumer, ...secrets], new Map())
    for (const change of changes.slice(1)) {
      const key = String(change.after?.key)
      expect(JSON.stringify(reportChange(change, entity, nameOf)).includes(key), key).to.equal(
        key === 'given',
      )
    }
    expect(changes).to.have.length(3)
  })
})
