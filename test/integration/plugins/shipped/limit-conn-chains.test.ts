// limit-conn combined with plans (limits of consumer groups) and canaries, and while the configuration
// changes.
import type { ServerResponse } from 'node:http'
import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { requestToExplain } from '../../../../src/reports/request-explanation.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { TestGateway } from '../../../support/proxy/gateway.ts'
import { route as model } from '../../../support/proxy/models.ts'
import { ask } from '../../../support/proxy/raw-http.ts'
import { until } from '../../../support/wait.ts'

describe('limit-conn combined with other plugins', () => {
  let original: Upstream
  let other: Upstream
  let gateway: TestGateway
  let service: Row
  let gold: Row
  let kept: ServerResponse[]
  let responses: Promise<number>[]
  /** Runs after authentication and before the limits. */
  let early: () => unknown
  /** The paths for which a plugin after limit-conn has run. */
  let passed: string[]
  const queue = { burst: 9, queue_timeout: 600_000 }

  beforeEach(async () => {
    early = () => undefined
    kept = []
    responses = []
    passed = []
    const plugins = [
      definePlugin({ name: 'early', priority: 920, phases: { access: () => void early() } }),
      definePlugin({ name: 'late', priority: 5, phases: { access: ({ path }) => void passed.push(path) } }),
    ]
    original = await new Upstream().start()
    other = await new Upstream().start()
    original.answer = other.answer = ({ url }, response) =>
      void (url === '/kept' ? kept.push(response) : response.end())
    gateway = await new TestGateway({ plugins }).start()
    service = gateway.add('services', { host: '127.0.0.1', port: original.port })
    gateway.add('routes', { service: service.id as string, paths: ['/'] })
    gold = { consumer_group: gateway.add('consumer_groups', { name: 'gold' }).id as string }
    for (const key of ['ann', 'bob', 'outsider']) {
      const consumer = gateway.add('consumers', { username: key }).id as string
      gateway.add('keyauth_credentials', { consumer, key })
      if (key !== 'outsider') gateway.add('consumer_group_consumers', { consumer, ...gold })
    }
    for (const { name } of plugins) gateway.add('plugins', { name, config: {} })
    await add('key-auth', {})
  })
  afterEach(async () => {
    try {
      await finish()
      await held(0)
    } finally {
      await Promise.all([gateway.stop(), original.stop(), other.stop()])
    }
  })

  const add = async (name: string, config: Row, scope: Row = { service: service.id as string }) =>
    gateway.add('plugins', { name, config: await model.complete(name, config), ...scope })
  const remove = (plugin: string) => gateway.catalog.remove('gateway_plugins', ({ name }) => name === plugin)
  const patchService = (change: Row) => gateway.catalog.put('gateway_services', { ...service, ...change })
  const held = (count: number) => until(() => gateway.permits.counts.held === count)
  const call = async (key: string, path = '/', ...headers: string[]) =>
    (await ask(gateway.port, path, { headers: ['Host', 'test', 'apikey', key, ...headers] })).status

  async function hold(key: string, ...headers: string[]): Promise<void> {
    const { length } = kept
    responses.push(call(key, '/kept', ...headers))
    await until(() => kept.length > length)
  }

  async function enqueue(key: string, path = '/', ...headers: string[]): Promise<void> {
    const { waiting } = gateway.permits.counts
    responses.push(call(key, path, ...headers))
    await until(() => gateway.permits.counts.waiting > waiting)
  }

  function finish(): Promise<number[]> {
    for (const response of kept.splice(0)) response.end()
    return Promise.all(responses)
  }

  describe('after a wait', () => {
    beforeEach(async () => {
      await add('limit-conn', { conn: 1, ...queue })
      await hold('outsider')
    })

    it("sends queued requests to the service's new port, in order and counted once", async () => {
      await add('rate-limiting', { year: 3, policy: 'local' })
      await add('rate-limiting-advanced', { limit: [3], window_size: [3600] })
      for (const path of ['/1', '/2', '/3']) await enqueue('ann', path)
      patchService({ port: other.port })
      expect(await finish()).deep.equal([200, 200, 200, 200])
      expect([other.requests, ...passed]).deep.equal([3, '/kept', '/1', '/2', '/3'])
    })

    it('rejects a revoked key, and passes its slot on', async () => {
      await enqueue('ann')
      await enqueue('bob')
      gateway.catalog.remove('gateway_keyauth_credentials', ({ key }) => key === 'ann')
      expect(await finish()).deep.equal([200, 401, 200])
    })

    it('passes a request with two limits although its service changes during every run', async () => {
      await add('limit-conn', { conn: 1, limit_by: 'consumer' }, gold)
      early = () => patchService({ tags: ['changed'] })
      await enqueue('ann')
      expect(await finish()).deep.equal([200, 200])
    })

    it('repeats nothing for writes to other services and consumers', async () => {
      await enqueue('ann')
      early = () => expect.fail('access ran again')
      gateway.add('services', { host: '127.0.0.1', port: other.port })
      gateway.add('consumers', { username: 'new' })
      expect(await finish()).deep.equal([200, 200])
    })

    it('frees the slot of a limit that no longer applies', async () => {
      await enqueue('ann', '/kept')
      await enqueue('bob', '/kept')
      remove('limit-conn')
      kept.pop()?.end()
      await until(() => kept.length === 2)
    })

    it("does not block itself if a consumer group's limit is added while requests are queued", async () => {
      await enqueue('ann')
      await add('limit-conn', { conn: 1, limit_by: 'consumer', ...queue }, gold)
      await enqueue('ann')
      expect(await finish()).deep.equal([200, 200, 200])
    })
  })

  describe("with a plan (a consumer group's limit)", () => {
    it('keeps the limits of both the plan and the service', async () => {
      await add('limit-conn', { conn: 4 })
      await add('limit-conn', { conn: 3, limit_by: 'consumer', rejected_code: 429 }, gold)
      for (const key of ['ann', 'ann', 'ann', 'bob']) await hold(key)
      expect([await call('ann'), await call('bob'), await call('outsider')]).deep.equal([429, 503, 503])
      const question = requestToExplain.parse({ url: 'http://test/?apikey=ann' })
      const told = await gateway.gateway.explain({ ...question, ports: { plain: 80, tls: 443 } } as never)
      expect(JSON.stringify(told)).match(/3 slots for its consumer.*4 slots for its service/)
    })

    it('holds no slot of the service while it waits for a slot of the plan', async () => {
      await add('limit-conn', { conn: 2 })
      await add('limit-conn', { conn: 1, limit_by: 'consumer', ...queue }, gold)
      await hold('ann')
      await enqueue('ann')
      expect(await call('outsider')).equal(200)
    })

    for (const limit_by of ['consumer', 'ip', 'service'])
      it(`lets the plan raise a limit by ${limit_by}`, async () => {
        await add('limit-conn', { conn: 1, limit_by })
        await add('limit-conn', { conn: 2, limit_by: 'consumer' }, gold)
        await hold('ann')
        expect(await call('ann')).equal(200)
      })
  })

  describe('with a canary that hangs', () => {
    beforeEach(() =>
      add('canary', { upstream_port: other.port, percentage: 0, canary_by_header_name: 'canary' }),
    )

    it('limits each variant separately, also after the removal of the canary', async () => {
      await add('limit-conn', { conn: 1 })
      await hold('ann', 'canary', 'always')
      expect(await call('bob', '/', 'canary', 'always')).equal(503)
      await hold('bob')
      remove('canary')
      expect(await call('bob')).equal(503)
      kept.pop()?.end()
      await held(1)
      expect(await call('bob')).equal(200)
    })

    it('counts for the variant that a transformer has caused', async () => {
      await add('limit-conn', { conn: 1 })
      await add('request-transformer', { remove: { headers: ['canary'] } })
      await hold('ann', 'canary', 'always')
      expect([await call('bob'), other.requests]).deep.equal([503, 0])
    })

    it('does not give a caller a second allowance for the other variant', async () => {
      await add('limit-conn', { conn: 1, limit_by: 'consumer' })
      await hold('ann', 'canary', 'always')
      expect(await call('ann')).equal(503)
    })
  })
})
