// The records that a worker keeps and logs for failed requests.
import { expect } from 'chai'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { NodeFailures } from '../../../../src/features/requests/failures.ts'
import { fitMessage } from '../../../../src/features/requests/record-messages.ts'
import { recordOf } from '../../../../src/proxy/stats/ended-request.ts'
import { FailureLog } from '../../../../src/proxy/stats/failure-log.ts'
import { RecentRejections } from '../../../../src/proxy/stats/recent-rejections.ts'
import type { RequestRecord } from '../../../../src/reports/request-record.ts'
import { requestRecord } from '../../../../src/reports/request-schemas.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { endedRequest } from '../../../support/proxy/ended-request.ts'
import { collect } from '../../../support/proxy/gateway.ts'

const bytesOf = (text: string) => Buffer.from(text).toString('latin1')

describe('the record of a request', () => {
  it('has no URL credentials, query, fragment, referer or user agent', () => {
    const headers = { referer: 'http://a.test/?secret', userAgent: 'secret', host: 'me:secret@shop.test' }
    for (const target of ['/a?secret', '/a#secret', 'http://me:secret@shop.test/a?secret']) {
      const record = recordOf(endedRequest(502, 'orders', { ...headers, target }))
      expect(record).to.include({ host: 'shop.test', path: '/a' })
      expect(JSON.stringify(record)).to.not.include('secret')
    }
  })

  it('escapes terminal control characters, and keeps letters', () => {
    const target = bytesOf('/ü\u001b[2J\u009b\u202e')
    expect(recordOf(endedRequest(404, 'orders', { target })).path).to.equal('/ü\\u001b[2J\\u009b\\u202e')
    expect(recordOf(endedRequest(404, 'orders', { target: '/\x9b\xff' })).path).to.equal('/\\u009bÿ')
  })

  it('identifies a consumer by its id if escaping would change its name', () => {
    for (const username of ['a\nb', 'x'.repeat(501)]) {
      const { consumer } = recordOf(endedRequest(502, 'orders', { consumerRow: { id: '7', username } }))
      expect(consumer).to.deep.equal({ id: '7', name: null })
    }
  })

  it('truncates strings at 500 bytes, between two characters', () => {
    const { path } = recordOf(endedRequest(404, 'orders', { target: bytesOf(`/${'😀'.repeat(200)}`) }))
    expect(path).to.equal(`/${'😀'.repeat(124)}`)
  })

  it('is escaped if another node has not done so, and rejected with an impossible time', () => {
    const record = recordOf(endedRequest(502))
    expect(requestRecord.parse(record)).to.deep.equal(record)
    expect(requestRecord.parse({ ...record, reason: '\u001b' }).reason).to.equal('\\u001b')
    expect(requestRecord.safeParse({ ...record, at: 1e300 }).success).to.equal(false)
  })

  it('is left out of a message that would exceed a frame', () => {
    const long = '"'.repeat(500)
    const record = recordOf(endedRequest(502, long, { method: long, host: long }))
    expect(JSON.stringify(fitMessage(Array(250).fill(record))).length).to.be.within(500_000, 2 ** 20)
  })
})

describe('RecentRefusals', () => {
  function keptAfter(...floods: readonly (readonly [count: number, status: number, route: string])[]) {
    const refusals = new RecentRejections()
    for (const [count, status, route] of floods)
      for (let i = 0; i < count; i++) refusals.record(endedRequest(status, route))
    const kinds = Map.groupBy(refusals.take(), ({ status, route }) => `${status} ${route?.name}`)
    expect(refusals.take()).to.deep.equal([])
    return Object.fromEntries([...kinds].map(([kind, records]) => [kind, records.length]))
  }

  it('does not let rejections evict failures, nor failures evict rejections', () => {
    expect(keptAfter([500, 502, 'a'], [10_000, 404, 'a'])).to.deep.equal({ '502 a': 500, '404 a': 100 })
    expect(keptAfter([3, 401, 'a'], [2000, 502, 'a'])).to.deep.equal({ '401 a': 3, '502 a': 500 })
  })

  it('keeps the rare failures of one route in the outage of another', () => {
    expect(keptAfter([12, 502, 'a'], [5000, 502, 'b'])).to.deep.equal({ '502 a': 12, '502 b': 488 })
  })

  it('gives half of the capacity to the newest requests, however many routes have failed before', () => {
    const routes = Array.from({ length: 600 }, (_, i) => [1, 502, `old-${i}`] as const)
    expect(keptAfter(...routes, [250, 502, 'new'])['502 new']).to.equal(250)
  })
})

describe("a node's last rejection of each consumer", () => {
  const verified = (id: string) => endedRequest(429, 'a', { consumerRow: { id } })
  const claimed = (id: string) =>
    endedRequest(401, 'a', { denial: { message: 'Invalid signature', consumer: id, isProven: false } })
  const many = <T>(count: number, create: (id: string) => T) =>
    Array.from({ length: count }, (_, i) => create(`c${i}`))

  /** Each list goes to another worker. Returns a function for the statuses that the node lists. */
  function nodeWith(...lists: readonly ReturnType<typeof endedRequest>[][]) {
    const workers = lists.map((requests) => {
      const worker = new RecentRejections()
      for (const request of requests) worker.record(request)
      return worker
    })
    const collect = async (
      _method: string,
      _args: unknown,
      add: (taken: readonly RequestRecord[]) => void,
    ) => {
      for (const worker of workers) add(worker.take())
    }
    const node = new NodeFailures({ collect } as never, new ManualClock())
    node.start()
    const find = async (consumer: string, withClaimed = true) => {
      const filter = { consumer: [consumer], withClaimed }
      const found = await node.answers.refusals?.({ filter, withServiceErrors: false })
      return (found as RequestRecord[]).map(({ status }) => status)
    }
    return Object.assign(find, { node })
  }

  it('is not replaced by a claim if an expired credential has proven the consumer', async () => {
    const expired = endedRequest(403, 'a', {
      denial: { message: 'expired', consumer: 'bob', isProven: true },
    })
    const find = nodeWith([expired, claimed('bob'), ...many(300, () => endedRequest(403, 'a'))])
    expect(await find('bob', false)).to.deep.equal([403])
  })

  it('is dropped with its consumer, even if a worker still has it', async () => {
    const find = nodeWith([verified('bob'), claimed('bob'), verified('ann')])
    find.node.forget('bob')
    expect([await find('bob'), await find('ann')]).to.deep.equal([[], [429]])
  })

  it('survives a flood of anonymous requests, and of claims to be that consumer or others', async () => {
    const flood = () => many(1500, () => endedRequest(429, 'a'))
    const find = nodeWith([
      verified('bob'),
      ...many(1500, claimed),
      claimed('bob'),
      ...many(200, claimed),
      ...flood(),
    ])
    expect([await find('bob'), await find('bob', false)]).to.deep.equal([[429, 401], [429]])
  })

  it('is kept for 1,000 consumers of all workers together', async () => {
    const all = many(1001, verified)
    const find = nodeWith(all.slice(0, 500), all.slice(500))
    expect([await find('c0'), await find('c1')]).to.deep.equal([[], [429]])
  })
})

describe('FailureLog', () => {
  let clock: ManualClock
  let lines: { sentence: string; fields: LogFields }[]
  let log: FailureLog

  beforeEach(() => {
    clock = new ManualClock()
    lines = []
    log = new FailureLog(clock, collect(lines))
  })

  it('logs ten failures of a route and reason in ten seconds, and counts the others', () => {
    const fail = (reason: string) => log.write(endedRequest(502, 'orders', { reason }))
    for (let i = 0; i < 25; i++) fail('refused')
    fail('broken')
    fail('refused')
    clock.advance(10_000)
    fail('refused')
    expect(lines.map(({ fields }) => `${fields.reason} ${fields.keptBack}`)).to.deep.equal([
      ...Array(10).fill('refused 0'),
      'broken 15',
      'refused 1',
    ])
  })

  it('logs 100 failures in ten seconds, however many routes fail', () => {
    for (let i = 0; i < 1000; i++) log.write(endedRequest(502, `route-${i}`))
    expect(lines).to.have.lengthOf(100)
  })
})
