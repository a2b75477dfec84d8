// The import's warnings cover the manual's list of differences from Kong.
import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { convertRow } from '../../../src/features/kong-import/row-conversion.ts'
import { RuntimeWarnings } from '../../../src/features/kong-import/runtime-warnings.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { References } from '../../../src/model/references.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import { reported, unaffected, unsampled } from '../../support/manual/difference-samples.ts'

const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })
const references: References = {
  idOf: async () => undefined,
  protocolsOfRoute: async () => [],
  protocolsOfService: async () => [],
}
const entityOf = (name: string) => model.entities.get(name) as Entity

function newForecast(): RuntimeWarnings {
  const config = { 'proxy.upstream_verify': true, vault_env_prefix: '' }
  return new RuntimeWarnings({ plugins: [], config, clock: systemClock })
}

function linesOf(forecast: RuntimeWarnings): string[] {
  return [...forecast.listDifferences()].map(({ rank, subject, text }) => `${rank} ${subject}: ${text}`)
}

async function findingsOf(kind: string, fields: JsonObject): Promise<string[]> {
  const result = await convertRow(model, entityOf(kind), fields, references, false)
  if ('fault' in result) return [result.fault]
  const forecast = newForecast()
  return [...result.warnings, ...forecast.add(entityOf(kind), result.stored), ...linesOf(forecast)]
}

/** Returns the items of the manual's lists, and the rows of its tables without their heads. */
function readEntries(): string[] {
  const page = readFileSync(new URL('../../../docs/reference/kong-differences.md', import.meta.url), 'utf8')
  const lines = page
    .replace(/\n +/g, ' ')
    .replace(/^\|.*\n\|---.*$/gm, '')
    .split('\n')
  return lines.filter((line) => /^[-|] /.test(line))
}

describe('the differences from Kong', () => {
  it('each have a warning in the import, or a reason to have none', () => {
    const entries = readEntries()
    const phrases = [...reported.flatMap(([, , ...some]) => some), ...Object.values(unsampled).flat()]
    const forgotten = entries.filter((entry) => !phrases.some((phrase) => entry.includes(phrase)))
    expect(forgotten, 'add these to test/support/manual/difference-samples.ts').deep.equal([])
    const inexact = phrases.filter((phrase) => entries.filter((entry) => entry.includes(phrase)).length !== 1)
    expect(inexact, 'each phrase must identify one entry').deep.equal([])
  })

  it('are reported for the entities that have them', async () => {
    const missed: string[] = []
    for (const [sample, finding] of reported) {
      const findings = (await findingsOf(...sample)).join('\n')
      if (!findings.includes(finding)) missed.push(`${finding} is not in: ${findings}`)
    }
    expect(missed).deep.equal([])
  })

  it('are not reported for other entities', async () => {
    for (const sample of unaffected) {
      // A global security plugin also gets a warning about stream routes.
      const findings = (await findingsOf(...sample)).filter((text) => !text.startsWith('protocols:'))
      expect(findings, JSON.stringify(sample)).deep.equal([])
    }
    const options = { upstream_url: 'https://api.mistral.ai/v1/chat/completions' }
    const config = { route_type: 'llm/v1/chat', model: { provider: 'openai', options } }
    expect((await findingsOf('plugins', { name: 'ai-proxy', config })).join())
      .include('only some')
      .not.include('certificate')
  })

  it('include TLS without verification, and log receivers that are now verified', async () => {
    const config = { appname: 'shop', functionname: 'orders', https_verify: false }
    expect((await findingsOf('plugins', { name: 'azure-functions', config })).join()).include(
      'config.https_verify is off',
    )
    const logger = { name: 'http-log', config: { http_endpoint: 'https://logs.test' } }
    expect((await findingsOf('plugins', logger)).join()).include("verifies the receiver's certificate")
  })

  it('do not change how an aws-lambda from before Kong 3.8 writes empty arrays', async () => {
    const row = { name: 'aws-lambda', config: { function_name: 'orders' } }
    const result = await convertRow(model, entityOf('plugins'), row, references, false)
    expect(result).nested.include({ 'stored.config.empty_arrays_mode': 'legacy' })
  })

  it("come first if they need action, share a line, and show a plugin's route or service", () => {
    const forecast = newForecast()
    forecast.add(entityOf('services'), { id: 's', name: 'shop' })
    forecast.add(entityOf('routes'), { id: 'r', name: 'orders' })
    for (const plugin of [
      { name: 'file-log' },
      { name: 'udp-log', instance_name: 'audit', route: 'r', consumer: 'c' },
      { name: 'session', service: 's' },
    ])
      forecast.add(entityOf('plugins'), { id: 'p', config: {}, ...plugin })
    expect(linesOf(forecast).slice(0, 2)).deep.equal([
      'act plugins (session on service shop): users must log in again',
      'note plugins (global file-log, udp-log "audit" on route orders and consumer c): ' +
        'records omit connection headers such as Connection',
    ])
  })

  it('need action if they end sessions, weaken a check or expose data', async () => {
    const client = { issuer: 'https://a.test', client_id: ['a'], client_secret: ['b'] }
    const oidc = { discovery: 'https://a.test/', client_id: 'a', client_secret: 'b' }
    const actionsOf = async (name: string, config: JsonObject) =>
      (await findingsOf('plugins', { name, config })).filter((line) => line.startsWith('act ')).join()
    for (const [name, config, text] of [
      ['openid-connect', client, 'log in again'],
      ['oidc', oidc, 'log in again'],
      ['openid-connect', client, 'audience_required'],
      ['oidc', { ...oidc, bearer_only: 'yes' }, 'bearer_jwt_auth_allowed_auds'],
      ['cors', { headers: ['*'] }, 'Authorization'],
      ['request-validator', { version: 'draft4', body_schema: '{"format": "email"}' }, 'format is not'],
      ['file-log', { path: '/a', custom_fields_by_lua: { consumer: 'return nil' } }, 'other loggers'],
    ] as [string, JsonObject, string][])
      expect(await actionsOf(name, config), name).include(text)
    for (const [name, config] of [
      ['openid-connect', { ...client, auth_methods: ['bearer'], audience_required: ['api'] }],
      ['oidc', { ...oidc, bearer_only: 'yes', bearer_jwt_auth_enable: 'yes' }],
      ['request-validator', { version: 'draft4', body_schema: '{"type": "string"}' }],
      ['file-log', { path: '/a', custom_fields_by_lua: { team: 'return "a"' } }],
    ] as [string, JsonObject][])
      expect(await actionsOf(name, config), name).equal('')
  })

  it('are not reported for features that a plugin does not use', async () => {
    const endpoint = { traces_endpoint: 'http://a.test/' }
    for (const [name, config, unused] of [
      ['response-transformer', { add: { json: ['a:1'] } }, /append/],
      ['request-transformer', { remove: { body: ['a'] } }, /append|false|GET/],
      ['opentelemetry', { ...endpoint, sampling_rate: 0.1 }, /sampled/],
      ['rate-limiting', { minute: 1, policy: 'cluster', fault_tolerant: false }, /outage/],
    ] as [string, JsonObject, RegExp][])
      expect((await findingsOf('plugins', { name, config })).join())
        .include(`(global ${name})`)
        .not.match(unused)
  })

  it('list a thousand entities each, and count the rest', () => {
    const forecast = newForecast()
    for (let i = 0; i < 5000; i++) forecast.add(entityOf('targets'), { id: `t${i}`, weight: 0 })
    const lines = linesOf(forecast)
    expect(new Set(lines.join().match(/t\d+/g)).size).equal(1000)
    expect(lines).length(51)
    expect(lines.at(-1)).include('targets (4000 more): with weight 0')
  })
})
