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

Entities are the objects that make up a gateway's configuration, such as services, routes, consumers and plugins. This page lists their fields
and defaults. For example, the following \`kong.yml\` defines three entities: a service, its route, and a plugin on that route.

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

You can configure entities through the [Admin API](admin-api.md) or in a [\`kong.yml\`](kong-file.md) file. Both use the same fields.
Each plugin's \`config\` fields are described on [the plugin's own page](plugins.md#all-plugins).

## How to read the tables

- Each section heading is the name of the corresponding list in \`kong.yml\`.
- A dotted name refers to a nested field. For example, \`healthchecks.threshold\` is \`{"healthchecks": {"threshold": 50}}\` in JSON. In a form, write \`healthchecks.threshold=50\`.
- In the Admin API, a reference is written as \`{"id": "…"}\`. In a file, you can use the other entity's name, or nest the entity inside the one
  that it refers to, in the way that routes are nested in their service.
- In [Admin API paths](admin-api.md#entities), most entities have a field that you can use instead of the id, such as the name in \`/services/orders\`.

In addition to their own fields, entities have these common fields:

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
  if (key) return `${all} In a path, you can use its \`${key}\` instead of its id.`
  return keyWithin ? `${all} In a nested path, you can use its \`${keyWithin}\` instead of its id.` : all
}

function belongsToConsumer({ fields: { consumer } }: Entity): boolean {
  return consumer?.required === true && consumer.on_delete === 'cascade'
}

function peculiaritiesOf(entity: Entity): string[] {
  const { fields, expires, isIssued, isLogged, uniqueTogether = [] } = entity
  const facts = uniqueTogether.map((names) => `The combination of ${inCode(names)} must be unique.`)
  if (isIssued)
    facts.push('These entities are created by plugins, so you cannot list them in a `kong.yml` file.')
  if (expires && isLogged !== false)
    facts.push('To make one expire, set `ttl` to its lifetime in seconds when you create or update it.')
  if (belongsToConsumer(entity)) facts.push('Each one must specify its owner in the `consumer` field.')
  const owners = Object.keys(fields).filter((name) => fields[name]?.on_delete === 'cascade')
  if (owners.length > 0) facts.push(`It is deleted when its ${listOf(owners, ' or ')} is deleted.`)
  return facts
}

function listOf(names: readonly string[], separator: string): string {
  return names.map((name) => inCode([name])).join(separator)
}
