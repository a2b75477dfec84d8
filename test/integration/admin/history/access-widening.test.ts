// An "opening" is an undo's warning that it may admit requests that were rejected before. An undo without
// openings must admit no such request. A real proxy checks that, with the rows before and after the undo.
// UNDO_RUNS and UNDO_SEED extend the search.
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import fc from 'fast-check'
import { pluginRoles } from '../../../../src/admin/declarative/guards/plugin-roles.ts'
import type { StoredRows } from '../../../../src/admin/declarative/planning/matching.ts'
import { entityRules, findOpenings } from '../../../../src/admin/history/access-widening.ts'
import type { TableEvent } from '../../../../src/admin/history/change-search.ts'
import { invert } from '../../../../src/admin/history/inverse.ts'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import type { PluginRow } from '../../../../src/model/entity-rows.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'
import { configuredKinds } from '../../../../src/model/stored.ts'
import { pluginTypes } from '../../../../src/node/host/plugins.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { traitsKey } from '../../../../src/plugins/api/shipped.ts'
import { gatewayPlugins } from '../../../../src/plugins/shipped/plugins.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import {
  applicationIds,
  callerSlots,
  configurationsOf,
  type PluginSample,
  routeSlots,
  rowsOf,
  type Slot,
  type SlotOptions,
  targets,
  undosOf,
} from '../../../support/admin/drawn-configurations.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import {
  type Caller,
  people,
  type SecurityPluginSample,
  SecurityPluginSamples,
  sessionConfig,
} from '../../../support/plugins/security-plugin-samples.ts'
import { requireProgram } from '../../../support/programs/program.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route } from '../../../support/proxy/models.ts'
import { routeId as idOf } from '../../../support/proxy/routing.ts'
import { nextEvent } from '../../../support/wait.ts'

const modelOf = (plugins = pluginTypes([])) =>
  new GatewayModel({ plugins, clock: systemClock, random: systemRandom })
const model = modelOf()
const kinds = configuredKinds(model.entities)
const { roleOf, isSecurityPlugin: isGuard } = pluginRoles(model)
/** Without these fields, canary and compression count as custom plugins. */
const ownFields = { canary_by_header_name: null, types: [], min_length: 0, encodings: [] }
const pluginRow = (name: string, config: JsonObject = ownFields) => ({ name, config }) as PluginRow
const guardNames = gatewayPlugins.map(({ name }) => name).filter((name) => isGuard(pluginRow(name)))

type Target = (typeof targets)[number]
type Request = readonly [Target, Caller]

const anyTarget = targets[0] as Target

interface Search {
  readonly slots: readonly Slot[]
  /** See `undosOf`. */
  readonly varied: readonly string[]
  readonly requests: readonly Request[]
  /** See `SecurityPluginSample`. */
  readonly counts: boolean
  readonly seed: number
  readonly numRuns: number
}

/** Returns the events that lead from one configuration to the other. */
function eventsBetween(previous: StoredRows, now: StoredRows): TableEvent[] {
  const steps = [...new Set([...previous.keys(), ...now.keys()])].flatMap((kind) => {
    const [olds = [], news = []] = [previous.get(kind), now.get(kind)]
    return [...new Set([...olds, ...news].map(({ id }) => id))].map((id) => ({
      entity: `gateway_${kind}`,
      old: olds.find((row) => row.id === id) ?? null,
      new: news.find((row) => row.id === id) ?? null,
    }))
  })
  return steps
    .filter((step) => !isDeepStrictEqual(step.old, step.new))
    .map((step) => ({ ...step, position: 1 }) as TableEvent)
}

function openingsOfUndo(previous: StoredRows, stored: StoredRows, known = model): string[] {
  const events = eventsBetween(previous, stored)
  const inverse = invert({ entities: known.entities, events, stored, nowMs: 0 })
  expect(inverse.blockers).to.deep.equal([])
  const history = { events, first: 1, last: 1 }
  return findOpenings(inverse, { model: known, stored, history, nowMs: 0 }).map(({ message }) => message)
}

describe("an undo's warnings that it widens access", () => {
  it('classify every shipped plugin and entity', () => {
    expect([...entityRules.keys()]).to.have.members([...kinds])
    for (const { name, authenticates, [traitsKey]: traits } of gatewayPlugins) {
      expect(traits, name).to.have.property('role')
      if (authenticates) expect(roleOf(pluginRow(name)), name).to.be.oneOf(['identifies', 'finds-consumers'])
    }
  })

  it('assume that any custom plugin may control access, loaded or not, even under the name of a shipped one', () => {
    const replaced = modelOf(pluginTypes([definePlugin({ name: 'zipkin', phases: {} })]))
    expect(pluginRoles(replaced).roleOf(pluginRow('zipkin'))).equal('unknown')
    const names =
      'absent limit-conn canary compression rate-limiting-advanced request-validator oas-validation'
    for (const name of names.split(' '))
      expect(roleOf(pluginRow(name, { of: 'a custom plugin' })), name).equal('unknown')
  })

  it('include every change of an entity that is not classified', () => {
    const bans: Entity = { ...(model.entities.get('key_sets') as Entity), name: 'bans' }
    const custom = modelOf([{ name: 'banning', fields: {}, entities: [bans] }])
    const rows = (...names: string[]) => new Map([['bans', names.map((name) => ({ id: idOf('1'), name }))]])
    for (const [previous, now] of [
      [rows(), rows('a')],
      [rows('a'), rows()],
      [rows('a'), rows('b')],
    ] as const)
      expect(openingsOfUndo(previous, now, custom)).to.have.length(1)
  })

  it('include the consumers, CA certificates and keys that a custom plugin may read', () => {
    const plugins = ['plugins', [{ id: idOf('1'), name: 'custom', config: {} }]] as const
    for (const kind of ['consumers', 'ca_certificates', 'key_sets', 'keys']) {
      const row = [kind, [{ id: idOf('2') }]] as const
      const [some, none] = [new Map<string, readonly Row[]>([plugins, row]), new Map([plugins])]
      expect([...openingsOfUndo(some, none), ...openingsOfUndo(none, some)], kind).to.have.length(2)
      expect(openingsOfUndo(new Map([row]), new Map()), kind).to.deep.equal([])
    }
  })

  describe('miss no undo that admits a previously rejected request, with', () => {
    const upstream = new Upstream()
    const agents = [new http.Agent({ keepAlive: true }), new https.Agent({ keepAlive: true })] as const
    let surroundings: SecurityPluginSamples
    let samples: Readonly<Record<string, SecurityPluginSample>>
    let gateway: TestGateway
    let served: StoredRows = new Map()

    before(async function () {
      requireProgram(this, 'openssl')
      surroundings = await new SecurityPluginSamples().start()
      await upstream.start()
      upstream.answer = (_, response) => response.writeHead(200, { 'X-Kong-Limit': 'units=1' }).end()
      // The clock is frozen, so that no rate limit begins a new period.
      const pluginClock = new ManualClock()
      await pluginClock.advance(systemClock.now() + 60_000)
      gateway = await new TestGateway({ pluginClock, tls: { clientAuthoritiesFor: () => [] } }).start()
      for (const [at, access_token] of people.entries())
        gateway.add('oauth2_tokens', {
          access_token,
          credential: applicationIds[at] as string,
          expires_in: 0,
        })
      samples = surroundings.byName(pluginClock.now(), await signIn())
    })
    after(async () => {
      for (const agent of agents) agent.destroy()
      await gateway?.stop()
      await Promise.all([upstream.stop(), surroundings?.stop()])
    })

    function serve(rows: StoredRows): void {
      for (const { entity, old, new: next } of eventsBetween(served, rows)) {
        if (next) gateway.catalog.put(entity, next)
        else gateway.catalog.remove(entity, ({ id }) => id === old?.id)
      }
      served = rows
    }

    async function send(target: Target, { headers, body, certificate }: Caller) {
      const options = { host: '127.0.0.1', path: target.path, headers: { ...target.headers, ...headers } }
      const tls = { ...certificate, rejectUnauthorized: false, port: gateway.tlsPort, agent: agents[1] }
      const request = certificate
        ? https.request({ ...tls, ...options })
        : http.request({ ...options, port: gateway.port, agent: agents[0] })
      request.end(body ?? 'x'.repeat(Number(headers?.['content-length'] ?? 0)))
      const [response] = (await nextEvent(request, 'response')) as [IncomingMessage]
      await nextEvent(response.resume(), 'end')
      return response
    }

    async function pluginOf(name: string, config: JsonObject): Promise<PluginSample> {
      const isForConsumers = !pluginTypes([]).find((type) => type.name === name)?.fields.consumer
      return { name, config: await route.complete(name, config), isForConsumers }
    }

    const pluginsOf = (...names: readonly string[]) =>
      Promise.all(
        names.flatMap((name) => samples[name]?.configs.map((config) => pluginOf(name, config)) ?? []),
      )

    function optionsWith(guards: readonly PluginSample[], otherPlugins = guards): SlotOptions {
      const authorities = surroundings.authorities.map(({ cert }) => cert)
      return { port: upstream.port, authorities, guards, otherPlugins }
    }

    /** Returns the cookie of a session of each user. */
    async function signIn(): Promise<string[]> {
      const plugins = await Promise.all([pluginOf('key-auth', {}), pluginOf('session', sessionConfig)])
      const slots = callerSlots(optionsWith(plugins))
      const cookies: string[] = []
      for (const drawn of fc.sample(configurationsOf(slots), { seed: 1, numRuns: 100 })) {
        serve(rowsOf(model.entities, slots, drawn))
        const { headers } = await send(anyTarget, { headers: { apikey: people[cookies.length] as string } })
        cookies.push(...(headers['set-cookie']?.map((cookie) => cookie.replace(/;.*/, '')) ?? []))
        if (cookies.length === people.length) return cookies
      }
      throw new Error('no configuration has signed the people in')
    }

    /**
     * Fails if an undo without openings admits a rejected request. Returns the statuses from before the
     * undos.
     */
    async function search({ slots, varied, requests, counts, seed, numRuns }: Search): Promise<Set<number>> {
      const statusOf = async ([target, caller]: Request) => {
        if (counts) await send(target, caller)
        return (await send(target, caller)).statusCode as number
      }
      const seen = new Set<number>()
      const property = fc.asyncProperty(undosOf(model.entities, slots, varied), async ({ now, formers }) => {
        serve(now)
        const before = await Promise.all(requests.map(statusOf))
        for (const status of before) seen.add(status)
        // A request that matched no route was not rejected by a security plugin.
        const refused = requests.filter((_, at) => before[at] !== 200 && before[at] !== 404)
        fc.pre(refused.length > 0)
        for (const previous of formers) {
          const events = eventsBetween(previous, now)
          if (events.length === 0 || openingsOfUndo(previous, now).length > 0) continue
          serve(previous)
          const admitted = refused[(await Promise.all(refused.map(statusOf))).indexOf(200)]
          if (admitted)
            expect.fail(`the undo of ${JSON.stringify(events)} admits ${JSON.stringify(admitted)}`)
        }
      })
      await fc.assert(property, { seed, numRuns, unbiased: true, endOnFailure: true })
      return seen
    }

    it('every kind of entity', async () => {
      const drawn = routeSlots(optionsWith(await pluginsOf('acl'))).map(({ kind }) => kind)
      expect([...new Set(drawn)]).to.have.members([...kinds])
    })

    for (const [at, name] of guardNames.entries())
      it(name === 'key-auth' ? name : `${name} @slow`, async () => {
        const sample = samples[name]
        if (!sample) expect.fail(`security-plugin-samples.ts lacks ${name}`)
        const { callers, reads = [], counts = false, effort = 1 } = sample
        const others = await pluginsOf('key-auth', 'acl', 'acl', 'ip-restriction', 'request-termination')
        others.push(await pluginOf('request-transformer', { remove: { headers: ['x-stop'] } }))
        const options = optionsWith(await pluginsOf(name), others)
        const withKey = { headers: { apikey: 'ann' } }
        const shared = { counts, seed: Number(process.env.UNDO_SEED ?? 40) * 100 + at }
        const runs = Number(process.env.UNDO_RUNS ?? 10)
        const ofCallers = await search({
          ...shared,
          slots: callerSlots(options),
          numRuns: runs * effort,
          varied: ['plugins', 'consumers', 'acls', 'consumer_groups', 'consumer_group_consumers', ...reads],
          requests: [{}, withKey, ...callers].map((caller) => [anyTarget, caller]),
        })
        const ofRoutes = await search({
          ...shared,
          slots: routeSlots(options),
          numRuns: runs,
          varied: ['services', 'routes', 'plugins'],
          requests: targets.flatMap((target) =>
            [withKey, ...callers.slice(0, 1)].map((caller): Request => [target, caller]),
          ),
        })
        expect([...ofCallers, ...ofRoutes], 'the samples admit someone').to.include(200)
      })
  })
})
