import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { schemaDocument } from '../../../src/model/document.ts'
import { vaultTypes } from '../../../src/model/entities/vaults.ts'
import { Fault } from '../../../src/model/fault.ts'
import { record, text, when } from '../../../src/model/fields.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { LuaPattern } from '../../../src/model/regex/lua-pattern.ts'
import { pluginTypeOf } from '../../../src/plugins/api/plugin-type.ts'
import { claimHeaderFields } from '../../../src/plugins/kit/auth/claim-headers.ts'
import { proxyFields } from '../../../src/plugins/shipped/ai-proxy/proxy-fields.ts'
import { gatewayPlugins } from '../../../src/plugins/shipped/plugins.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { requireContract } from '../../support/contract-folder.ts'
import { leavesOf } from '../../support/manual/field-table.ts'
import { readSchemaDocument } from '../../support/model/schema-document.ts'
import { withShippedEntities } from '../../support/model/shipped-entities.ts'

/** The plugins and entities that the free Kong lacks. */
const ownNames = [
  'forward-auth',
  'consumer_groups',
  'consumer_group_consumers',
  'acme_accounts',
  'acme_orders',
  'acme_challenges',
  'ai-budget',
  'limit-conn',
  'compression',
  'canary',
  'mtls-auth',
  'mtls_auth_credentials',
  'openid-connect',
  'oidc',
  'rate-limiting-advanced',
  'request-validator',
  'oas-validation',
]
const isKongs = (name: string) => !ownNames.includes(name)

describe('schema documents', () => {
  it('equal the field tables without their functions and error objects', () => {
    const pattern = new LuaPattern('^%u+$')
    const document = schemaDocument({
      fields: {
        a: text({ format: () => undefined, match_none: [{ pattern, fault: new Fault('pattern', '') }] }),
        b: record({ c: text({ default: 'd' }) }, { default: { fields: ['e'] } }),
      },
      entity_checks: [when('a', { match: pattern }, 'b', { eq: null })],
    })
    expect(document).to.deep.equal({
      fields: [
        { a: { type: 'string', match_none: [{ pattern: '^%u+$' }] } },
        {
          b: {
            type: 'record',
            required: true,
            fields: [{ c: { type: 'string', default: 'd' } }],
            default: { fields: ['e'] },
          },
        },
      ],
      entity_checks: [
        {
          conditional: {
            if_field: 'a',
            if_match: { match: '^%u+$' },
            then_field: 'b',
            then_match: { eq: null },
          },
        },
      ],
    })
  })

  it('have full sentences of help for each entity, and for each field of entities and shipped plugins', () => {
    const plugins = gatewayPlugins.map(pluginTypeOf)
    const { entities } = new GatewayModel({ plugins, clock: new ManualClock(), random: systemRandom })
    const fields = [
      ...[...entities.values()].flatMap(({ name, fields }) => leavesOf(fields, `${name}.`)),
      ...[...vaultTypes].flatMap(([name, { fields }]) => leavesOf(fields, `${name}.`)),
      ...plugins.flatMap(({ name, fields }) => leavesOf(fields.config?.fields ?? {}, `${name}.config.`)),
    ]
    const without = fields.filter(([, { description = '' }]) => !/^[A-Z].*\.$/.test(description))
    expect(fields).to.not.be.empty
    expect([...entities.values()].filter(({ description }) => !description)).to.deep.equal([])
    expect(without.map(([path]) => path)).to.deep.equal([])
  })

  it("equal Kong's, apart from help and the order of fields @slow", function () {
    const folder = requireContract(this, 'v3/schemas')
    const read = (path: string) => JSON.parse(readFileSync(join(folder, path), 'utf8')) as JsonObject
    const plugins = readdirSync(join(folder, 'plugins')).map((file) => ({
      name: file.replace('.json', ''),
      ...readSchemaDocument(read(`plugins/${file}`)),
    }))
    const model = new GatewayModel({
      plugins: withShippedEntities(plugins),
      clock: new ManualClock(),
      random: systemRandom,
    })
    for (const name of model.entities.keys().filter(isKongs))
      expect(comparable(model.entityDocument(name) ?? null), name).to.deep.equal(
        comparable(withAddedFields(name, withOwnReferences(name, read(`${name}.json`)))),
      )
    for (const { name } of plugins)
      expect(comparable(model.pluginDocument(name) ?? null), name).to.deep.equal(
        comparable(read(`plugins/${name}.json`)),
      )
    for (const plugin of gatewayPlugins.filter(({ name, schema }) => schema && isKongs(name)))
      expect(comparable(schemaDocument(pluginTypeOf(plugin))), plugin.name).to.deep.equal(
        comparable(withOwnFields(plugin.name, read(`plugins/${plugin.name}.json`))),
      )
  })

  for (const plugin of gatewayPlugins.filter(({ name }) => isKongs(name)))
    it(`equal Kong's for ${plugin.name}`, function () {
      const folder = requireContract(this, 'v3/schemas/plugins')
      const document = JSON.parse(readFileSync(join(folder, `${plugin.name}.json`), 'utf8')) as JsonObject
      expect(comparable(schemaDocument(pluginTypeOf(plugin)))).to.deep.equal(
        comparable(withOwnFields(plugin.name, document)),
      )
    })
})

/** Troop has its own order of fields, and its own help. */
function comparable(value: Json, name = ''): Json {
  if (Array.isArray(value)) {
    const members = value.map((member) => comparable(member))
    const nameOf = (field: Json) => Object.keys(field as JsonObject)[0] as string
    return /fields$/.test(name) ? members.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1)) : members
  }
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value)
      .filter(([member, inner]) => member !== 'description' || typeof inner !== 'string')
      .map(([member, inner]) => [member, comparable(inner, member)]),
  )
}

/** Kong 3.9 accepts no vault reference as the secret of jwt and hmac-auth. */
function withOwnReferences(entity: string, document: JsonObject): JsonObject {
  if (entity !== 'jwt_secrets' && entity !== 'hmacauth_credentials') return document
  const fields = (document.fields as readonly JsonObject[]).map((field) =>
    field.secret ? { secret: { ...(field.secret as JsonObject), referenceable: true } } : field,
  )
  return { ...document, fields }
}

/** Kong has these fields only with its router for expressions, or in its paid version. */
function withAddedFields(entity: string, document: JsonObject): JsonObject {
  const added: Record<string, JsonObject[]> = {
    // Kong's `priority` has a default, which decK would fill in.
    routes: [
      { expression: { type: 'string' } },
      { priority: { type: 'integer', between: [0, 2 ** 46 - 1] } },
    ],
    oauth2_tokens: [{ refresh_scope: { type: 'string' } }],
    targets: [{ failover: { type: 'boolean' } }],
    plugins: [
      {
        consumer_group: {
          type: 'foreign',
          reference: 'consumer_groups',
          default: null,
          on_delete: 'cascade',
        },
      },
    ],
  }
  return { ...document, fields: [...(document.fields as readonly JsonObject[]), ...(added[entity] ?? [])] }
}

/** The free Kong lacks these settings, which are Kong Enterprise's or Troop's own. */
function withOwnFields(plugin: string, document: JsonObject): JsonObject {
  const { fallbacks, include_usage } = proxyFields
  const one_of = ['parent_drop_probability_fallback', 'parent_probability_fallback']
  const added: Record<string, JsonObject[]> = {
    opentelemetry: [{ sampling_strategy: { type: 'string', one_of } }],
    'ai-proxy': schemaDocument({ fields: { fallbacks, include_usage } }).fields as JsonObject[],
    'proxy-cache': [{ invalidation: { type: 'string', one_of: ['node', 'cluster'] } }],
    jwt: schemaDocument({ fields: claimHeaderFields }).fields as JsonObject[],
    acl: [{ include_consumer_groups: { type: 'boolean', required: false, default: false } }],
  }
  const fields = (document.fields as readonly JsonObject[]).map((field) => {
    const config = field.config as { fields: JsonObject[] } | undefined
    if (!config) return field
    return {
      config: { ...config, fields: [...config.fields, ...(added[plugin] ?? [])] },
    }
  })
  // acme's Redis settings have no effect.
  const own = { ...document, fields }
  return withSecretKeyFile(plugin === 'acme' ? own : withSafeDefaults(own))
}

/** The defaults that Troop has changed, because Kong 3.9's leak or lose data. */
function withSafeDefaults(document: JsonObject): JsonObject {
  const verified = ['hide_credentials', 'verify_ldap_host', 'ssl_verify', 'https_verify']
  const defaults = new Map<string, Json>(verified.map((name) => [name, true]))
  defaults.set('log_type', 'None').set('empty_arrays_mode', 'correct')
  return JSON.parse(JSON.stringify(document), (name, value) =>
    defaults.has(name) ? { ...value, default: defaults.get(name) } : value,
  )
}

/** Kong does not treat the key of a Google service account as a secret. */
function withSecretKeyFile(document: JsonObject): JsonObject {
  return JSON.parse(JSON.stringify(document), (name, value) =>
    name === 'gcp_service_account_json' ? { ...value, encrypted: true } : value,
  )
}
