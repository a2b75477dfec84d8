// Random configurations, as a file would give them. There are few names and ids, so that two configurations
// collide in every possible way.

import fc from 'fast-check'
import type { Entry } from '../../../src/admin/declarative/entry.ts'
import { deriveId } from '../../../src/admin/declarative/planning/entity-ids.ts'
import { uniqueKeys } from '../../../src/admin/declarative/planning/matching.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { configuredKinds } from '../../../src/model/stored.ts'
import { withShippedEntities } from '../model/shipped-entities.ts'

export const pluginNames = ['greeter', 'counter']

export const model = new GatewayModel({
  plugins: withShippedEntities(
    pluginNames.map((name) => ({
      name,
      fields: { config: { type: 'record', required: true, fields: {} } },
    })),
  ),
  clock: systemClock,
  random: systemRandom,
})

export const kinds = configuredKinds(model.entities)

const names = ['a', 'b', 'c']

/** Some of the ids are those that the gateway derives from a name. */
function idsOf(kind: string): string[] {
  const digit = [...model.entities.keys()].indexOf(kind).toString(16).padStart(2, '0')
  const fixed = [1, 2, 3].map((n) => `00000000-0000-4000-8${digit}0-00000000000${n}`)
  return [...fixed, ...names.slice(0, 2).map((name) => deriveId(kind, name))]
}

const maybe = <T>(values: readonly T[], freq = 2) =>
  fc.option(fc.constantFrom(...values), { nil: null, freq })
const tags = fc.constantFrom(null, [], ['x'], ['x', 'y'])

/** A parent is the number of an entity of that kind. */
const parent = fc.nat({ max: 3 })
const maybeParent = fc.option(parent, { nil: null })

interface Draft {
  readonly fields: JsonObject
  readonly parents?: Readonly<Record<string, number | null>>
}

function drafts(
  kind: string,
  fields: Record<string, fc.Arbitrary<JsonObject[string]>>,
  parents: Record<string, fc.Arbitrary<number | null>> = {},
): fc.Arbitrary<Draft[]> {
  const id = maybe(idsOf(kind), 1)
  const draft = fc.record({ fields: fc.record({ id, tags, ...fields }), parents: fc.record(parents) })
  return fc.array(draft as fc.Arbitrary<Draft>, { maxLength: 4 })
}

const name = maybe(names, 4)

/** Entities by kind. */
export const configuration = fc.record({
  certificates: drafts('certificates', {
    cert: fc.constantFrom('C1', 'C2', 'C3'),
    key: fc.constantFrom('K1', 'K2'),
  }),
  snis: drafts('snis', { name: fc.constantFrom(...names) }, { certificate: parent }),
  upstreams: drafts(
    'upstreams',
    { name: fc.constantFrom(...names), slots: fc.constantFrom(10, 20), healthchecks: fc.constant({}) },
    { client_certificate: maybeParent },
  ),
  targets: drafts(
    'targets',
    { target: fc.constantFrom('a:1', 'b:1'), weight: fc.constantFrom(0, 100) },
    { upstream: parent },
  ),
  services: drafts(
    'services',
    {
      name,
      protocol: fc.constant('http'),
      host: fc.constantFrom(...names),
      port: fc.constantFrom(80, 81),
      enabled: fc.constant(true),
    },
    { client_certificate: maybeParent },
  ),
  routes: drafts(
    'routes',
    {
      name,
      protocols: fc.constantFrom(['http', 'https'], ['https', 'http'], ['http']),
      paths: fc.constantFrom(['/a', '/b'], ['/b', '/a'], ['/a']),
      https_redirect_status_code: fc.constant(426),
      strip_path: fc.boolean(),
      preserve_host: fc.constant(false),
      request_buffering: fc.constant(true),
      response_buffering: fc.constant(true),
    },
    { service: maybeParent },
  ),
  consumers: drafts('consumers', { username: fc.constantFrom(...names), custom_id: name }),
  plugins: drafts(
    'plugins',
    {
      name: fc.constantFrom(...pluginNames),
      instance_name: name,
      enabled: fc.boolean(),
      protocols: fc.constant(['http']),
      config: fc.constantFrom({}, { n: 1, of: null }, { of: [1, 2], n: 1 }),
    },
    { route: maybeParent, service: maybeParent, consumer: maybeParent },
  ),
  keyauth_credentials: drafts(
    'keyauth_credentials',
    { key: maybe(['k1', 'k2', 'k3'], 4) },
    { consumer: parent },
  ),
  acls: drafts('acls', { group: fc.constantFrom('g1', 'g2') }, { consumer: parent }),
})

/** Leaves out what no file may have: values that are used twice, and references to nothing. */
export function entriesOf(lists: Readonly<Record<string, readonly Draft[]>>): Entry[] {
  const made = new Map<string, Entry[]>()
  for (const [kind, drafts] of Object.entries(lists)) {
    const all: Entry[] = []
    made.set(kind, all)
    for (const draft of drafts) {
      const entry = entryOf(kind, draft, made)
      if (entry && all.every((other) => !isRepeated(entry, other))) all.push(entry)
    }
  }
  return [...made.values()].flat()
}

const header = { version: '3.0', tags: [], defaults: new Map(), pluginConfigs: new Map() }

const file = {
  name: 'kong.yml',
  lines: { linePos: () => ({ line: 1, col: 1 }) },
} as unknown as Entry['source']['file']

function entryOf(
  kind: string,
  { fields, parents = {} }: Draft,
  made: ReadonlyMap<string, Entry[]>,
): Entry | undefined {
  const entity = model.entities.get(kind) as Entry['entity']
  const references = new Map<string, Entry>()
  for (const [field, at] of Object.entries(parents)) {
    const { reference, required } = entity.fields[field] ?? {}
    const other = at === null ? undefined : made.get(reference as string)?.[at]
    if (other) references.set(field, other)
    else if (required) return undefined
  }
  const given = Object.fromEntries(
    Object.entries(fields).filter(([name, value]) => !(name === 'id' || name === 'key') || value !== null),
  )
  return { entity, fields: given, references, source: { value: {}, file, offset: 0 }, header }
}

function isRepeated(a: Entry, b: Entry): boolean {
  const value = ({ fields, references }: Entry, field: string) =>
    references.get(field) ?? fields[field] ?? null
  return [['id'], ...uniqueKeys(a.entity)].some(
    (group) =>
      (group.length > 1 || value(a, group[0] as string) !== null) &&
      group.every((field) => value(a, field) === value(b, field)),
  )
}
