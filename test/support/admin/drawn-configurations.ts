// Small configurations with every kind of entity, and changes of them, for fast-check. A configuration has a
// fixed set of slots, each of which is empty or holds one of a few rows. Most of the rows overlap, so that
// they affect each other.
import fc from 'fast-check'
import type { StoredRows } from '../../../src/admin/declarative/planning/matching.ts'
import { blankRow, idsIn, referencesOf } from '../../../src/admin/declarative/planning/plan.ts'
import type { Json, JsonObject, Row } from '../../../src/base/json.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { configuredKinds } from '../../../src/model/stored.ts'
import { cheapHash } from '../model/passwords.ts'
import { certificate, certificateKey } from '../network/certificate.ts'
import { authorityId, people } from '../plugins/security-plugin-samples.ts'
import { routeId as idOf } from '../proxy/routing.ts'

export interface Slot {
  readonly kind: string
  readonly id: string
  /** Null leaves the slot empty. */
  readonly fields: fc.Arbitrary<JsonObject | null>
}

/** The fields of each slot. */
export type Drawn = readonly (JsonObject | null)[]

export interface PluginSample {
  readonly name: string
  /** The plugin's configuration, including its defaults. */
  readonly config: JsonObject
  readonly isForConsumers: boolean
}

export interface SlotOptions {
  /** The port of the server behind all services. */
  readonly port: number
  /** The CA certificates, in PEM. */
  readonly authorities: readonly string[]
  /** The settings of the security plugin under test. */
  readonly guards: readonly PluginSample[]
  readonly otherPlugins: readonly PluginSample[]
}

const serviceIds = ['11', '12'].map(idOf)
const routeIds = ['21', '22', '23'].map(idOf)
const consumerIds = ['31', '32', '33'].map(idOf)
const groupIds = ['61', '62'].map(idOf)
const [certificateId, keySetId, upstreamId] = ['41', '42', '43'].map(idOf) as [string, string, string]

const protocols = ['http', 'https']

/** The id of the oauth2 application of each person. */
export const applicationIds = ['51', '52'].map(idOf)

/** Requests for these can reach different routes. */
export const targets = [
  ...['/a', '/a/b'].map((path) => ({ path, headers: { host: 'one.test' } })),
  { path: '/a/b', headers: { host: 'two.test', 'x-v': '1', 'x-w': '1' } },
]

const oneOf = <T>(...values: readonly T[]) => fc.constantFrom(...values)
/** The default value is drawn with a probability above 50%. */
const mostly = <T>(usual: T, ...others: readonly T[]) => oneOf(usual, ...others.map(() => usual), ...others)
const orEmpty = (fields: fc.Arbitrary<JsonObject>, oneIn = 4) => fc.option(fields, { freq: oneIn })

type Unnamed = readonly [kind: string, fields: Slot['fields'], id?: string | undefined]

/** One route with the security plugin, and many ways to identify and to ban callers. */
export function callerSlots(options: SlotOptions): readonly Slot[] {
  const { port, guards, otherPlugins } = options
  const [service = null] = serviceIds
  const anywhere = { route: oneOf(null), service: oneOf(null, service), enabled: oneOf(true) }
  const other = orEmpty(pluginOf(otherPlugins, anywhere), 3)
  return named([
    ['services', oneOf({ protocol: 'http', host: '127.0.0.1', port, enabled: true }), serviceIds[0]],
    ['routes', oneOf({ service, protocols, paths: ['/'] })],
    ['plugins', orEmpty(pluginOf(guards, anywhere), 6)],
    ['plugins', other],
    ['plugins', other],
    ...callers(options),
  ])
}

/** Routes that overlap, with plugins of all scopes. */
export function routeSlots(options: SlotOptions): readonly Slot[] {
  const { port, guards, otherPlugins } = options
  const address = { protocol: 'http', host: '127.0.0.1', port }
  const service = mostly(true, true, false).map((enabled) => ({ ...address, enabled }))
  const route = fc.record({
    service: oneOf(...serviceIds),
    protocols: oneOf(protocols),
    paths: oneOf(['/'], ['/'], ['/a'], ['/a/b'], ['~/a/\\w']),
    hosts: mostly(null, ['one.test'], ['*.test']),
    headers: mostly<JsonObject | null>(null, { 'x-v': ['1'] }, { 'x-v': ['1'], 'x-w': ['1'] }),
  })
  const scopes = {
    route: oneOf(null, null, ...routeIds),
    service: mostly(null, ...serviceIds),
    enabled: mostly(true, true, false),
  }
  return named([
    ...serviceIds.map((id): Unnamed => ['services', orEmpty(service, 20), id]),
    ...routeIds.map((id): Unnamed => ['routes', orEmpty(route, 5), id]),
    ...[guards, guards, guards, otherPlugins].map(
      (samples): Unnamed => ['plugins', orEmpty(pluginOf(samples, scopes))],
    ),
    ...callers(options),
    ['certificates', orEmpty(oneOf({ cert: certificate, key: certificateKey })), certificateId],
    ['snis', orEmpty(oneOf({ name: 'one.test', certificate: certificateId }))],
    ['key_sets', orEmpty(oneOf({ name: 'ring' })), keySetId],
    ['keys', orEmpty(oneOf({ kid: 'first', set: keySetId }))],
    ['vaults', orEmpty(oneOf({ name: 'env', prefix: 'safe', config: {} }))],
    ['upstreams', orEmpty(oneOf({ name: 'pool' })), upstreamId],
    ['targets', orEmpty(oneOf({ upstream: upstreamId, target: `127.0.0.1:${port}`, weight: 100 }))],
  ])
}

function callers({ authorities }: SlotOptions): Unnamed[] {
  const [trusted = '', other = ''] = authorities
  const consumerOf = (name: string) => fc.record({ username: mostly(name, name, `former ${name}`) })
  return [
    ...[...people, 'guest'].map(
      (name, at): Unnamed => ['consumers', orEmpty(consumerOf(name), 5), consumerIds[at]],
    ),
    ...consumerIds.map((consumer): Unnamed => ['acls', orEmpty(oneOf({ consumer, group: 'staff' }), 2)]),
    ...groupIds.map(
      (id, at): Unnamed => [
        'consumer_groups',
        orEmpty(fc.record({ name: at === 0 ? oneOf('staff', 'all') : oneOf('gold') }), 5),
        id,
      ],
    ),
    ...consumerIds.flatMap((consumer) =>
      groupIds.map(
        (consumer_group): Unnamed => [
          'consumer_group_consumers',
          orEmpty(oneOf({ consumer, consumer_group }), 2),
        ],
      ),
    ),
    ...people.flatMap(credentialsOf),
    [
      'ca_certificates',
      orEmpty(fc.record({ cert: mostly(trusted, trusted, trusted, other) }), 8),
      authorityId,
    ],
  ]
}

function credentialsOf(name: string, at: number): Unnamed[] {
  const owner = mostly(consumerIds[at] as string, consumerIds[1 - at] as string)
  const owned = (fields: JsonObject, oneIn = 5) =>
    orEmpty(
      owner.map((consumer) => ({ ...fields, consumer })),
      oneIn,
    )
  return [
    ['keyauth_credentials', owned({ key: name })],
    ['basicauth_credentials', owned({ username: name, password: cheapHash(name) })],
    ['hmacauth_credentials', owned({ username: name, secret: name })],
    ['jwt_secrets', owned({ key: name, secret: name, algorithm: 'HS256' })],
    ['oauth2_credentials', owned({ name, client_id: name, client_secret: name }), applicationIds[at]],
    ['mtls_auth_credentials', owned({ subject_name: name }, 2)],
  ]
}

function pluginOf(
  samples: readonly PluginSample[],
  scopes: Record<string, fc.Arbitrary<Json>>,
): fc.Arbitrary<JsonObject> {
  const owners = [
    ...consumerIds.map((consumer) => ({ consumer })),
    ...groupIds.map((consumer_group) => ({ consumer_group })),
  ]
  return fc
    .tuple(oneOf(...samples), fc.record(scopes), oneOf<JsonObject>({}, {}, ...owners))
    .map(([{ name, config, isForConsumers }, scope, owner]) => ({
      name,
      config,
      protocols,
      ...scope,
      ...(isForConsumers && owner),
    }))
}

function named(slots: readonly Unnamed[]): Slot[] {
  return slots.map(([kind, fields, id], at) => ({ kind, fields, id: id ?? idOf(String(100 + at)) }))
}

export function configurationsOf(slots: readonly Slot[]): fc.Arbitrary<Drawn> {
  return fc.tuple(...slots.map(({ fields }) => fields))
}

/**
 * Draws a configuration, and others that an undo could lead to. Purely random draws would seldom hit the one
 * row that matters, so each slot of the `varied` kinds is emptied and replaced in turn. A few further undos
 * change several slots of any kind.
 */
export function undosOf(
  entities: ReadonlyMap<string, Entity>,
  slots: readonly Slot[],
  varied: readonly string[],
): fc.Arbitrary<{ readonly now: StoredRows; readonly formers: readonly StoredRows[] }> {
  const drawn = configurationsOf(slots)
  const groups = fc.array(fc.array(fc.nat(slots.length - 1), { minLength: 2, maxLength: 6 }), {
    minLength: 3,
    maxLength: 3,
  })
  return fc.tuple(drawn, drawn, groups).map(([one, other, groups]) => {
    const now = rowsOf(entities, slots, one)
    // Without the rows that lack their owner, an owner can come back alone.
    const kept = slots.map(
      ({ kind, id }, at) => (now.get(kind)?.some((row) => row.id === id) && one[at]) || null,
    )
    const singles = slots.flatMap(({ kind }, at) =>
      varied.includes(kind)
        ? [...new Set([null, other[at] ?? null])].map((fields) => kept.with(at, fields))
        : [],
    )
    const several = groups.map((group) =>
      one.map((fields, at) => (group.includes(at) ? (other[at] ?? null) : fields)),
    )
    return { now, formers: [...singles, ...several].map((former) => rowsOf(entities, slots, former)) }
  })
}

/**
 * Leaves out the rows that Postgres would not keep: those without their owner, and a second plugin for one
 * scope.
 */
export function rowsOf(
  entities: ReadonlyMap<string, Entity>,
  slots: readonly Slot[],
  drawn: Drawn,
): StoredRows {
  const stored = new Map<string, readonly Row[]>()
  const ids = new Set<unknown>()
  for (const kind of configuredKinds(entities)) {
    const entity = entities.get(kind) as Entity
    const references = referencesOf(entity)
    const blank = blankRow(entity)
    const hasOwners = (row: Row) =>
      references.every(([field]) => idsIn(row[field]).every((id) => ids.has(id)))
    const keyOf = ({ id, name, route, service, consumer, consumer_group }: Row) =>
      kind === 'plugins' ? [name, route, service, consumer, consumer_group].join() : id
    const rows = slots
      .flatMap((slot, at): Row[] =>
        slot.kind === kind && drawn[at] ? [{ ...blank, ...drawn[at], id: slot.id }] : [],
      )
      .filter(hasOwners)
    const kept = [...new Map(rows.map((row) => [keyOf(row), row])).values()]
    for (const { id } of kept) ids.add(id)
    stored.set(kind, kept)
  }
  return stored
}
