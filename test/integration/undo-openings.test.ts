// An undo that lists no opening admits no request that was refused before it. A real data plane judges that, with the rows
// before the undo and with the rows after it. UNDO_RUNS and UNDO_SEED make it search further.
import { once } from 'node:events'
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import fc from 'fast-check'
import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject, Row } from '../../src/base/json.ts'
import { systemRandom } from '../../src/base/random.ts'
import type { StoredRows } from '../../src/declarative/matching.ts'
import type { TableEvent } from '../../src/history/change-search.ts'
import { invert } from '../../src/history/inverse.ts'
import { entityRules, findOpenings } from '../../src/history/openings.ts'
import { isGuard, pluginRoles } from '../../src/history/plugin-roles.ts'
import { GatewayModel } from '../../src/model/model.ts'
import type { Entity } from '../../src/model/schema.ts'
import { configuredKinds } from '../../src/model/stored.ts'
import { pluginTypes } from '../../src/node/host/plugins.ts'
import { gatewayPlugins } from '../../src/plugins/plugins.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { applicationIds, changesOf, rowsOf, slotsOf, targets } from '../support/drawn-configurations.ts'
import { TestGateway } from '../support/gateway.ts'
import {
  type Caller,
  type GuardSample,
  GuardSamples,
  people,
  sessionConfig,
} from '../support/guard-samples.ts'
import { ManualClock } from '../support/manual-clock.ts'
import { route } from '../support/models.ts'
import { requireProgram } from '../support/program.ts'
import { routeId as idOf } from '../support/routing.ts'

const modelOf = (plugins = pluginTypes([])) =>
  new GatewayModel({ plugins, clock: systemClock, random: systemRandom })
const model = modelOf()
const kinds = configuredKinds(model.entities)
const guardNames = gatewayPlugins.map(({ name }) => name).filter((name) => isGuard({ name }))

/** Returns the events that lead from one configuration to the other. */
function eventsBetween(former: StoredRows, now: StoredRows): TableEvent[] {
  const steps = [...new Set([...former.keys(), ...now.keys()])].flatMap((kind) => {
    const [olds = [], news = []] = [former.get(kind), now.get(kind)]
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

function openingsOfUndo(former: StoredRows, stored: StoredRows, known = model): string[] {
  const events = eventsBetween(former, stored)
  const inverse = invert({ entities: known.entities, events, stored, nowMs: 0 })
  expect(inverse.obstacles).to.deep.equal([])
  const history = { events, first: 1, last: 1 }
  return findOpenings(inverse, { model: known, stored, history, nowMs: 0 }).map(({ message }) => message)
}

describe('the openings of an undo', () => {
  it('know every shipped plugin and entity', () => {
    expect([...pluginRoles.keys()]).to.have.members(gatewayPlugins.map(({ name }) => name))
    expect([...entityRules.keys()]).to.have.members([...kinds])
    for (const { name, authenticates } of gatewayPlugins)
      if (authenticates) expect(pluginRoles.get(name), name).to.be.oneOf(['identifies', 'finds-consumers'])
  })

  it('include every change of an entity that nobody has classified', () => {
    const bans: Entity = { ...(model.entities.get('key_sets') as Entity), name: 'bans' }
    const custom = modelOf([{ name: 'banning', fields: {}, entities: [bans] }])
    const rows = (...names: string[]) => new Map([['bans', names.map((name) => ({ id: idOf('1'), name }))]])
    for (const [former, now] of [
      [rows(), rows('a')],
      [rows('a'), rows()],
      [rows('a'), rows('b')],
    ] as const)
      expect(openingsOfUndo(former, now, custom)).to.have.length(1)
  })

  it('include the consumers, authorities and keys that a custom plugin may read', () => {
    const plugins = ['plugins', [{ id: idOf('1'), name: 'custom', config: {} }]] as const
    for (const kind of ['consumers', 'ca_certificates', 'key_sets', 'keys']) {
      const row = [kind, [{ id: idOf('2') }]] as const
      const [some, none] = [new Map<string, readonly Row[]>([plugins, row]), new Map([plugins])]
      expect([...openingsOfUndo(some, none), ...openingsOfUndo(none, some)], kind).to.have.length(2)
      expect(openingsOfUndo(new Map([row]), new Map()), kind).to.deep.equal([])
    }
  })

  describe('leave out nothing that admits a refused request, with', () => {
    const upstream = new Upstream()
    const agents = [new http.Agent({ keepAlive: true }), new https.Agent({ keepAlive: true })] as const
    let surroundings: GuardSamples
    let samples: Readonly<Record<string, GuardSample>>
    let gateway: TestGateway
    let served: StoredRows = new Map()

    before(async function () {
      requireProgram(this, 'openssl')
      surroundings = await new GuardSamples().start()
      await upstream.start()
      upstream.answer = (_, response) => response.writeHead(200, { 'X-Kong-Limit': 'units=1' }).end()
      // The time stands still, so that no limit begins a new period.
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

    async function send(target: (typeof targets)[number], { headers, certificate }: Caller) {
      const options = { host: '127.0.0.1', path: target.path, headers: { ...target.headers, ...headers } }
      const tls = { ...certificate, rejectUnauthorized: false, port: gateway.tlsPort, agent: agents[1] }
      const request = certificate
        ? https.request({ ...tls, ...options })
        : http.request({ ...options, port: gateway.port, agent: agents[0] })
      request.end('x'.repeat(Number(headers?.['content-length'] ?? 0)))
      const [response] = (await once(request, 'response')) as [IncomingMessage]
      await once(response.resume(), 'end')
      return response
    }

    async function pluginOf(name: string, config: JsonObject): Promise<JsonObject> {
      const forConsumers = !pluginTypes([]).find((type) => type.name === name)?.fields.consumer
      return { name, config: await route.complete(name, config), forConsumers }
    }

    const pluginsOf = (...names: readonly string[]) =>
      Promise.all(
        names.flatMap((name) => samples[name]?.configs.map((config) => pluginOf(name, config)) ?? []),
      )

    const slotsWith = (guards: readonly JsonObject[], otherPlugins = guards) =>
      slotsOf({
        port: upstream.port,
        authorities: surroundings.authorities.map(({ cert }) => cert),
        guards,
        otherPlugins,
      })

    /** Returns the cookie of a session of each person. */
    async function signIn(): Promise<string[]> {
      const plugins = await Promise.all([pluginOf('key-auth', {}), pluginOf('session', sessionConfig)])
      const slots = slotsWith(plugins)
      const cookies: string[] = []
      for (const [drawn] of fc.sample(changesOf(slots, []), { seed: 1, numRuns: 1000 })) {
        serve(rowsOf(model.entities, slots, drawn))
        const { headers } = await send(targets[0] as never, {
          headers: { apikey: people[cookies.length] as string },
        })
        cookies.push(...(headers['set-cookie']?.map((cookie) => cookie.replace(/;.*/, '')) ?? []))
        if (cookies.length === people.length) return cookies
      }
      throw new Error('no configuration has signed the people in')
    }

    it('every kind of entity', async () => {
      const drawn = slotsWith(await pluginsOf('acl')).map(({ kind }) => kind)
      expect([...new Set(drawn)]).to.have.members([...kinds])
    })

    for (const name of guardNames)
      it(name, async () => {
        const sample = samples[name]
        if (!sample) expect.fail(`guard-samples.ts lacks ${name}`)
        const others = await pluginsOf('key-auth', 'key-auth', 'acl', 'ip-restriction', 'request-termination')
        others.push(await pluginOf('request-transformer', { remove: { headers: ['x-stop'] } }))
        const slots = slotsWith(await pluginsOf(name), others)
        const usual = [{}, { headers: { apikey: 'ann' } }, { headers: { apikey: 'bob', 'x-stop': '1' } }]
        const requests = targets.flatMap((target) =>
          [...usual, ...sample.callers].map((caller) => ({ target, caller })),
        )
        const statusOf = async ({ target, caller }: (typeof requests)[number]) => {
          if (sample.counts) await send(target, caller)
          return (await send(target, caller)).statusCode
        }
        const seen = new Set<number | undefined>()

        const favoured = ['routes', 'plugins', 'consumers', ...(sample.reads ?? [])]
        const property = fc.asyncProperty(changesOf(slots, favoured), async (drawn) => {
          const [former, now] = drawn.map((one) => rowsOf(model.entities, slots, one)) as [
            StoredRows,
            StoredRows,
          ]
          const events = eventsBetween(former, now)
          fc.pre(events.length > 0 && openingsOfUndo(former, now).length === 0)
          serve(now)
          const before = await Promise.all(requests.map(statusOf))
          // A request without a route is not refused by a guard.
          const refused = requests.filter((_, at) => before[at] !== 200 && before[at] !== 404)
          serve(former)
          const after = await Promise.all(refused.map(statusOf))
          for (const status of before) seen.add(status)
          const admitted = refused.filter((_, at) => after[at] === 200)
          const { plugins, routes, services } = Object.fromEntries(now)
          if (admitted.length > 0)
            expect.fail(JSON.stringify({ admitted, events, plugins, routes, services }))
        })
        const { UNDO_RUNS = 12, UNDO_SEED = 40 } = process.env
        const seed = Number(UNDO_SEED) * 100 + guardNames.indexOf(name)
        await fc.assert(property, { seed, numRuns: Number(UNDO_RUNS), unbiased: true, endOnFailure: true })
        expect([...seen])
          .to.include(200)
          .and.have.length.above(1)
      })
  })
})
