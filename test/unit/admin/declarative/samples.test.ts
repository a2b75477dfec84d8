// Real-world configuration files, and the entities that Kong created from them.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { readGateway } from '../../../../src/admin/declarative/declarative.ts'
import type { Entry, ExternalReference } from '../../../../src/admin/declarative/entry.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import { isObject, type Json, type JsonObject } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import { requireShared } from '../../../support/contract-folder.ts'
import { readSchemaDocument } from '../../../support/model/schema-document.ts'
import { withShippedEntities } from '../../../support/model/shipped-entities.ts'

/** The files that Kong accepts and Troop rejects. */
const refused: Readonly<Record<string, RegExp>> = {
  '21-plugins-key-written-twice.yml':
    /^21-plugins-key-written-twice.yml:28: plugins is already defined in line 19$/,
  // Kong takes `url`, and decK takes `host`.
  '30-host-and-url-disagree.yaml': /:10: .* url: it contradicts the field host/,
}

/** The expected error or warning for each of the other files. */
const causes: Readonly<Record<string, RegExp>> = {
  '11-deck-dump-oidc-nulls.yml': /:17: plugin oidc: not available on this gateway$/,
  '30-certificate-chain-with-snis.yaml':
    /:29: plugin client-certificate-headers: not available on this gateway$/,
  '30-custom-plugins-quoted-yes.yml':
    /:22: plugins many-houses \(3 times\), house-roles \(3 times\) and oidc: /,
  '30-deck-tags-healthchecks-env.yaml':
    /:119: plugin store-proxy: .*:123: the environment variable DECK_STORE_TOKEN /s,
  '30-empty-config-map-quoted-regex.yaml': /:13: plugin homemade: /,
  // Kong rejects it because of a decK field.
  '30-japanese-comments-dollar-brace-key.yaml': /^[^\n]+:53: .*, key: this placeholder was not substituted /,
  '30-vault-entity-tags-with-blanks.yaml':
    /:11: plugins ai-proxy-advanced and ai-mcp-proxy: .*:89: vault konnect: /s,
  'bad-names-and-keys-twice.yml': /:12: .*:14: .*:24: .*:27: /s,
  'bad-references-to-nothing.yml':
    /:10: .* no service harbor .*:13: .*:23: .* no consumer captain .*:27: .* no upstream boats /s,
  'bad-tabs-as-indentation.yml': /:4: invalid YAML: Tabs /,
  'bad-version-key-without-underscore.yaml': /:1: format_version: unknown field/,
  'not-state-admin-ui-snapshot.json': / has createdUser, updatedUser, id at the top level/,
  'not-state-multi-document-manifests.yml': / contains Kubernetes manifests/,
  'not-state-node-configuration-0.8.yml': / contains node settings/,
}

describe('sample files', () => {
  function filesOf(context: Mocha.Context) {
    const samples = requireShared(context, 'samples/kong-files')
    const model = modelOfKong(requireShared(context, 'contract/v3/schemas'))
    const read = (
      name: string,
      bytes = readFileSync(join(samples, name)),
      environment = {},
      fillsAll = false,
    ) => readGateway([{ name, bytes }], { model, environment, fillsAll })
    return { samples, model, read }
  }

  it('produce the same entities as in Kong', async function () {
    const { samples, model, read } = filesOf(this)
    const placeholders = readJson(join(samples, 'expected/placeholders.json'))
    const wrong: string[] = []
    for (const result of readdirSync(join(samples, 'expected'))) {
      const [, name = '', isFilled] = /^(.*\.(?:ya?ml|json))(\.filled)?\.json$/.exec(result) ?? []
      if (name === '') continue
      const values = Object.entries((placeholders[name] ?? {}) as Record<string, string>)
      const environment = Object.fromEntries(
        values.map(([key, value]) => [/\w+(?=\W*$)/.exec(key)?.[0], value]),
      )
      const { entries, errors } = await read(name, undefined, environment, isFilled !== undefined)
      if (errors.length > 0) {
        if (!refused[name]?.test(String(errors))) wrong.push(...errors.map(String))
        continue
      }
      for (const [kind, rows] of Object.entries(readJson(join(samples, 'expected', result)))) {
        // The id of a Kong cluster.
        if (kind === 'parameters') continue
        const own = entries.filter(({ entity }) => entity.name === kind)
        const found = own.map((entry) => comparable(shown(model, entry)))
        const wanted = (rows as JsonObject[]).map(comparable)
        for (const row of wanted.filter((row) => !found.includes(row))) wrong.push(`${name}: lacks ${row}`)
        for (const row of found.filter((row) => !wanted.includes(row))) wrong.push(`${name}: has   ${row}`)
      }
    }
    expect(wrong.join('\n')).to.equal('')
  })

  it('get errors or warnings with a reason and a location @slow', async function () {
    const { read } = filesOf(this)
    for (const [name, cause] of Object.entries(causes)) {
      const { errors, warnings } = await read(name)
      expect([...errors, ...warnings].join('\n'), name).to.match(cause)
    }
  })

  for (const name of [
    '21-upstream-health-flat-basicauth.yml',
    '30-deck-dump-two-global-plugins.yaml',
    '30-merge-keys.yml',
  ])
    it(`have the right line for each misspelt key of ${name} @slow`, async function () {
      const { samples, read } = filesOf(this)
      const lines = readFileSync(join(samples, name), 'utf8').split('\n')
      for (const [at, line] of lines.entries()) {
        const misspelt = line.replace(/^([ -]*\w+):(?= |$)/, '$1zz:')
        if (misspelt === line) continue
        const { errors } = await read(name, Buffer.from(lines.with(at, misspelt).join('\n')))
        expect(
          errors.map(({ place }) => place.line),
          misspelt,
        ).to.include(at + 1)
      }
    })
})

function readJson(path: string): JsonObject {
  return JSON.parse(readFileSync(path, 'utf8'))
}

/** Returns Kong's model, including the plugins and entities that Troop lacks. */
function modelOfKong(schemas: string): GatewayModel {
  const plugins = readdirSync(join(schemas, 'plugins')).map((file) => ({
    name: file.replace('.json', ''),
    ...readSchemaDocument(readJson(join(schemas, 'plugins', file))),
  }))
  const model = new GatewayModel({
    plugins: withShippedEntities(plugins),
    clock: systemClock,
    random: systemRandom,
  })
  const entities = model.entities as Map<string, Entity>
  for (const name of ['jwt_secrets', 'basicauth_credentials'])
    if (!entities.has(name))
      entities.set(name, { name, ...readSchemaDocument(readJson(join(schemas, `${name}.json`))) })
  return model
}

function shown(model: GatewayModel, { entity, fields, references }: Entry): JsonObject {
  const others = Object.entries(entity.fields).filter(([, { reference }]) => reference !== undefined)
  return model.show(entity, {
    ...fields,
    ...Object.fromEntries(others.map(([name]) => [name, idOf(references.get(name))])),
  })
}

function idOf(other: Entry | ExternalReference | undefined): Json {
  if (!other || !('entity' in other)) return null
  const { entity, fields } = other
  return {
    id:
      fields.id ?? `<${entity.name.replace(/s$/, '')} ${fields.name ?? fields.username ?? fields.custom_id}>`,
  }
}

/**
 * Serializes a row without the values that are generated at each load, and without passwords, which are
 * hashed.
 */
function comparable(row: JsonObject): string {
  const isKept = ([name, value]: [string, Json]) =>
    !['created_at', 'updated_at', 'password', 'ttl'].includes(name) &&
    !(name === 'id' && String(value).startsWith('<')) &&
    value !== '<generated>'
  return JSON.stringify(Object.fromEntries(Object.entries(row).filter(isKept).sort()), (_, value) =>
    isObject(value)
      ? Object.fromEntries(
          Object.entries(value)
            .filter(([, inner]) => inner !== '<generated>')
            .sort(),
        )
      : value,
  )
}
