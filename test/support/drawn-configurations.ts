// Small configurations with every kind of entity, and changes of them, for fast-check. A configuration has a fixed set of
// slots, each of which is empty or holds one of a few rows. Most of the rows overlap, so that they bear on each other.
import fc from 'fast-check'
import type { JsonObject, Row } from '../../src/base/json.ts'
import type { StoredRows } from '../../src/declarative/matching.ts'
import { blankRow, idsIn, referencesOf } from '../../src/declarative/plan.ts'
import type { Entity } from '../../src/model/schema.ts'
import { configuredKinds } from '../../src/model/stored.ts'
import { certificate, certificateKey } from './certificate.ts'
import { authorityId, people } from './guard-samples.ts'
import { cheapHash } from './passwords.ts'
import { routeId as idOf } from './routing.ts'

export interface Slot {
  readonly kind: string
  readonly id: string
  /** Null leaves the slot empty. */
  readonly fields: fc.Arbitrary<JsonObject | null>
}

/** The fields of each slot. */
export type Drawn = readonly (JsonObject | null)[]

export interface SlotOptions {
  /** Of the server behind all services. */
  readonly port: number
  /** In PEM. */
  readonly authorities: readonly string[]
  /** Names and complete settings. */
  readonly guards: readonly JsonObject[]
  readonly otherPlugins: readonly JsonObject[]
}

const serviceIds = ['11', '12'].map(idOf)
const routeIds = ['21', '22', '23'].map(idOf)
const consumerIds = ['31', '32', '33'].map(idOf)
const [certificateId, keySetId, upstreamId] = ['41', '42', '43'].map(idOf) as [string, string, string]

/** The id of the oauth2 application of each person. */
export const applicationIds = ['51', '52'].map(idOf)

/** Requests for these reach each route in turn. */
export const targets = [
  ...['/a', '/a/b', '/c'].map((path) => ({ path, headers: { host: 'one.test' } })),
  { path: '/a/b', headers: { host: 'two.test', 'x-v': '1', 'x-w': '1' } },
]

const oneOf = <T>(...values: readonly T[]) => fc.constantFrom(...values)
const mostly = <T>(usual: T, ...others: readonly T[]) =>
  oneOf(usual, usual, ...others.map(() => usual), ...others)

export function slotsOf({ port, authorities, guards, otherPlugins }: SlotOptions): readonly Slot[] {
  let count = 100
  const slot = (
    kind: string,
    fields: fc.Arbitrary<JsonObject>,
    id = idOf(String(count++)),
    freq = 6,
  ): Slot => ({
    ...{ kind, id },
    fields: fc.option(fields, { freq }),
  })
  const service = fc.record({
    ...{ protocol: oneOf('http'), host: oneOf('127.0.0.1'), port: oneOf(port), retries: oneOf(0, 1) },
    enabled: mostly(true, false),
  })
  const route = fc.record({
    service: oneOf(...serviceIds),
    protocols: oneOf(['http', 'https']),
    paths: oneOf(['/'], ['/'], ['/a'], ['/a/b'], ['/c'], ['~/a/\\w']),
    hosts: mostly(null, ['one.test'], ['*.test']),
    headers: mostly<JsonObject | null>(null, { 'x-v': ['1'] }, { 'x-v': ['1'], 'x-w': ['1'] }),
  })
  const pluginOf = (samples: readonly JsonObject[]) =>
    fc
      .record({
        sample: oneOf(...samples),
        route: mostly(null, ...routeIds),
        service: mostly(null, ...serviceIds),
        consumer: oneOf(null, ...consumerIds),
        enabled: mostly(true, false),
      })
      .map(({ sample: { forConsumers, ...sample }, consumer, ...scope }) => ({
        ...{ ...sample, ...scope, protocols: ['http', 'https'] },
        consumer: forConsumers ? consumer : null,
      }))
  const credentialsOf = (name: string, at: number) => {
    const owned = (fields: JsonObject) =>
      mostly(consumerIds[at] as string, consumerIds[1 - at] as string).map((consumer) => ({
        ...fields,
        consumer,
      }))
    return [
      slot('keyauth_credentials', owned({ key: name })),
      slot('basicauth_credentials', owned({ username: name, password: cheapHash(name) })),
      slot('hmacauth_credentials', owned({ username: name, secret: name })),
      slot('jwt_secrets', owned({ key: name, secret: name, algorithm: 'HS256' })),
      slot('oauth2_credentials', owned({ name, client_id: name, client_secret: name }), applicationIds[at]),
      slot('mtls_auth_credentials', owned({ subject_name: name }), undefined, 2),
    ]
  }
  return [
    ...serviceIds.map((id) => slot('services', service, id, 20)),
    ...routeIds.map((id) => slot('routes', route, id)),
    ...[guards, guards, otherPlugins, otherPlugins, otherPlugins].map((samples) =>
      slot('plugins', pluginOf(samples)),
    ),
    ...[...people, 'guest'].map((name, at) =>
      slot('consumers', fc.record({ username: mostly(name, `former ${name}`) }), consumerIds[at]),
    ),
    ...consumerIds.map((consumer) => slot('acls', oneOf({ consumer, group: 'staff' }), undefined, 2)),
    ...people.flatMap(credentialsOf),
    slot('ca_certificates', fc.record({ cert: mostly(...(authorities as [string, string])) }), authorityId),
    slot('certificates', oneOf({ cert: certificate, key: certificateKey }), certificateId),
    slot('snis', oneOf({ name: 'one.test', certificate: certificateId })),
    slot('key_sets', oneOf({ name: 'ring' }), keySetId),
    slot('keys', oneOf({ kid: 'first', set: keySetId })),
    slot('vaults', oneOf({ name: 'env', prefix: 'safe', config: {} })),
    slot('upstreams', oneOf({ name: 'pool' }), upstreamId),
    slot('targets', oneOf({ upstream: upstreamId, target: `127.0.0.1:${port}`, weight: 100 })),
  ]
}

/**
 * Draws a configuration, and another one in which up to three slots differ.
 * @param favoured  kinds whose slots differ more often
 */
export function changesOf(slots: readonly Slot[], favoured: readonly string[]): fc.Arbitrary<[Drawn, Drawn]> {
  const edits = slots.map(({ kind, fields }, at) => ({
    arbitrary: fc.tuple(fc.constant(at), fc.option(fields, { freq: 4 })),
    weight: favoured.includes(kind) ? 6 : 1,
  }))
  const drawn = fc.tuple(...slots.map(({ fields }) => fields))
  return fc
    .tuple(drawn, fc.array(fc.oneof(...edits), { minLength: 1, maxLength: 3 }), fc.boolean())
    .map(([one, edits, isReversed]) => {
      const other = edits.reduce<Drawn>((all, [at, fields]) => all.with(at, fields), one)
      return isReversed ? [other, one] : [one, other]
    })
}

/** Leaves out the rows that Postgres would not keep: those without their owner, and a second plugin for one scope. */
export function rowsOf(
  entities: ReadonlyMap<string, Entity>,
  slots: readonly Slot[],
  drawn: Drawn,
): StoredRows {
  const stored = new Map<string, readonly Row[]>()
  const ids = new Set<unknown>()
  for (const kind of configuredKinds(entities)) {
    const entity = entities.get(kind) as Entity
    const hasOwners = (row: Row) =>
      [...referencesOf(entity)].every(([field]) => idsIn(row[field]).every((id) => ids.has(id)))
    const keyOf = ({ id, name, route, service, consumer }: Row) =>
      kind === 'plugins' ? [name, route, service, consumer].join() : id
    const rows = slots
      .flatMap((slot, at): Row[] =>
        slot.kind === kind && drawn[at] ? [{ ...blankRow(entity), ...drawn[at], id: slot.id }] : [],
      )
      .filter(hasOwners)
    const kept = [...new Map(rows.map((row) => [keyOf(row), row])).values()]
    for (const { id } of kept) ids.add(id)
    stored.set(kind, kept)
  }
  return stored
}
