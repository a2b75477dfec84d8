// Generates the manual's entity reference from the entity declarations.
import { isDeepStrictEqual } from 'node:util'
import type { EntityApi } from '../../../src/admin/kong3/entity-api.ts'
import { entityRoutes } from '../../../src/admin/kong3/entity-routes.ts'
import { type Body, schemaRef } from '../../../src/admin/server/admin-operation.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { identity } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity, Fields } from '../../../src/model/schema.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { ManualClock } from '../base/manual-clock.ts'
import { fieldTable, inCode, leavesOf } from './field-table.ts'

const { entities } = new GatewayModel({
  plugins: pluginTypes([]),
  clock: new ManualClock(),
  random: systemRandom,
})

/** Only the paths of these routes are read, so their handlers need no real Admin API. */
const routes = entityRoutes({} as EntityApi, entities)

/** The entities that most readers look for. The rest follow in alphabetical order. */
const first = ['services', 'routes', 'consumers', 'plugins', 'upstreams', 'targets', 'certificates', 'snis']

/** Plugins keep their own state in these entities, so users neither write nor read them. */
const internal = ['acme_accounts', 'acme_challenges', 'acme_orders', 'oauth2_authorization_codes']

export function entitiesPage(): string {
  const names = [...new Set([...first, ...[...entities.keys()].sort()])].filter(
    (name) => !internal.includes(name),
  )
  return `# Entities

<!-- Made from the declarations of the entities by "npm run docs". -->

Entities make up a gateway's configuration, and have the same fields in the [Admin API](admin-api.md) and in [\`kong.yml\`](kong-file.md). This file defines a
service, its route, and a plugin on that route:

\`\`\`yaml
_format_version: "3.0"
services:
- name: orders
  url: http://127.0.0.1:9000
  read_timeout: 5000
  routes:
  - name: orders
    paths: [/orders]
    plugins:
    - name: key-auth
\`\`\`

A plugin's \`config\` fields are on [its own page](plugins.md#all-plugins).

## How to read the tables

- Each heading is the name of a list in \`kong.yml\`.
- A dotted name is a nested field: \`healthchecks.threshold\` is \`{"healthchecks": {"threshold": 50}}\` in JSON.
- A reference is \`{"id": "…"}\` in the Admin API. In a file, you can use the other entity's name, or nest the entity inside it.
- An entity's *path key* can replace its id in [Admin API paths](admin-api.md#entities), as in \`/services/orders\`.
- An entity is deleted when one of its *owners* is. One that *belongs to a consumer* has a required \`consumer\` field, which is an owner.
- If an entity *accepts \`ttl\`*, set that to a lifetime in seconds when you create or update the entity, to make it expire. In a file, set [\`expires_at\`](commands.md#keys-that-expire).

Entities also have these common fields:

${fieldTable(leavesOf(identity))}

${missingCommonFields(names)}

${names.map((name) => section(entities.get(name) as Entity)).join('\n')}`
}

function missingCommonFields(names: readonly string[]): string {
  const sentences = Object.keys(identity).flatMap((field) => {
    const lacking = names.filter((name) => !entities.get(name)?.fields[field])
    return lacking.length === 0 ? [] : `These entities do not have \`${field}\`: ${inCode(lacking)}.`
  })
  return sentences.join('\n')
}

function section(entity: Entity): string {
  const fields = leavesOf(entity.fields).filter(([name, field]) => field !== (identity as Fields)[name])
  const own = fields.filter(([name]) => name !== 'consumer' || !belongsToConsumer(entity))
  const facts = [pathsOf(entity), ...peculiaritiesOf(entity)]
  return `## ${entity.name}

${entity.description}

${facts.join(' ')}

${fieldTable(own)}
`
}

function pathsOf({ name, key, keyWithin }: Entity): string {
  const paths = routes
    .filter(
      ({ method, body }) =>
        method === 'post' && isDeepStrictEqual((body as Body | undefined)?.json, schemaRef(`${name}-body`)),
    )
    .map(({ path }) => path.replace(/:\w+/, '{id}'))
  const all = `Admin API: ${inCode(paths)}.`
  if (key) return `${all} Path key: \`${key}\`.`
  return keyWithin ? `${all} Path key, in nested paths: \`${keyWithin}\`.` : all
}

function belongsToConsumer({ fields: { consumer } }: Entity): boolean {
  return consumer?.required === true && consumer.on_delete === 'cascade'
}

function peculiaritiesOf(entity: Entity): string[] {
  const { fields, expires, isIssued, isLogged, uniqueTogether = [] } = entity
  const facts = uniqueTogether.map((names) => `Unique together: ${inCode(names)}.`)
  if (isIssued) facts.push('Created by plugins, and not allowed in `kong.yml`.')
  if (expires && isLogged !== false) facts.push('Accepts `ttl`.')
  const isOfConsumer = belongsToConsumer(entity)
  if (isOfConsumer) facts.push('Belongs to a consumer.')
  const owners = Object.keys(fields).filter(
    (name) => fields[name]?.on_delete === 'cascade' && !(isOfConsumer && name === 'consumer'),
  )
  if (owners.length > 0) facts.push(`${isOfConsumer ? 'Also owned' : 'Owned'} by ${inCode(owners)}.`)
  return facts
}
