// The real control plane and data plane ends of a link, on in-memory streams, in front of a scripted
// datastore.

import { type Duplex, duplexPair } from 'node:stream'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { silentLogger as logger } from '../../../src/base/logs/logger.ts'
import { encodeFrame } from '../../../src/base/rpc/wire.ts'
import { type DataPlaneLink, DataPlaneLinks } from '../../../src/cluster/relay/data-plane-links.ts'
import { frameBytesMax } from '../../../src/cluster/transport/transport.ts'
import {
  DatastoreError,
  DatastoreUnusable,
  LoginRefused,
  NoFreeConnection,
} from '../../../src/datastore/postgres/errors.ts'
import { calls as listedCalls } from '../../../src/hybrid/calls.ts'
import { ChunkedReply, partBytes } from '../../../src/hybrid/chunked-reply.ts'
import { ControlPlane, linksMax } from '../../../src/hybrid/control-plane.ts'
import {
  ControlPlaneCalls,
  waitingCharactersMax,
  waitingCountersMax,
} from '../../../src/hybrid/control-plane-calls.ts'
import {
  callsMax,
  depthMax,
  linkMethods,
  linkVersion,
  silenceLimitMs,
  unsentBytesMax,
} from '../../../src/hybrid/link.ts'
import {
  OpenChunkedReplies,
  openReplyBytesMax,
  repliesPerLinkMax,
  replyIdleMs,
} from '../../../src/hybrid/open-chunked-replies.ts'
import { type CallQueue, createCallQueues, waitingMax } from '../../../src/hybrid/pool-share.ts'
import { RemoteCalls } from '../../../src/hybrid/remote-calls.ts'
import { remoteLog, remoteRegistry, remoteStore, remoteWriter } from '../../../src/hybrid/remote-datastore.ts'
import { Uplink } from '../../../src/hybrid/uplink.ts'
import { NodePermits } from '../../../src/limits/concurrency/node-permits.ts'
import { seededRandom } from '../../simulation/chance.ts'
import { ticket } from '../../simulation/hybrid.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { consumer, credential } from '../../support/model/tables.ts'
import { noKeys } from '../../support/permissive-options.ts'

const name = 'edge_data-plane_1'
const stamp = { position: 7, digest: 'a'.repeat(64) }
const unlogged = { ...consumer, name: 'counters', logged: false }
const entities = [consumer, credential, ticket, unlogged]
const counter = {
  table: 'windows',
  api: '00000000-0000-0000-0000-000000000000',
  identifier: 'ada',
  limits: [5],
  sizes: [60],
  wanted: 1,
  forced: 0,
}
const tooDeep = `expected JSON with at most ${depthMax} levels`
const watch = () => ({ end() {} })
const rejection = (promise: Promise<unknown>) =>
  promise.then(
    () => expect.fail('it succeeded'),
    (error) => error,
  )

/** @param parts  replace those of a datastore that has no rows */
async function link(parts: Record<string, unknown> = {}) {
  const clock = new ManualClock()
  const gate = { lastFingerprint: 'first' }
  const links = new DataPlaneLinks()
  const written: string[] = []
  const answers = new ControlPlaneCalls({
    log: { head: async () => stamp },
    gate,
    inspect: async () => ({ cluster: 'shop', isWanted: true, fingerprint: gate.lastFingerprint }),
    entities: () => entities,
    mayWrite: (table: unknown) => table === ticket,
    writer: () => ({ insert: async (table: string) => written.push(table) }),
    isUnreachable: () => false,
    poolSize: 10,
    // Reads of the head need no gap here.
    clock: { sleep: async () => {} },
    ...parts,
  } as never)
  /** The control plane's ends of the links, and all that it has sent. */
  const ends: Duplex[] = []
  const sent: Buffer[] = []
  let accept: (stream: Duplex, from: string) => void
  const open = () => {
    const [ours, theirs] = duplexPair()
    for (const [one, other] of [
      [ours, theirs],
      [theirs, ours],
    ] as const)
      one.once('close', () => other.destroy())
    accept(theirs, `10.0.0.9:${ends.push(theirs)}`)
    return ours.on('data', (chunk) => sent.push(chunk))
  }
  const streams = {
    async listen({ onStream }: { onStream: typeof accept }) {
      accept = onStream
      return { host: 'hub', port: 8005 }
    },
    connect(_: unknown, { onOpened }: { onOpened: (stream: Duplex) => void }) {
      queueMicrotask(() => onOpened(open()))
      return { abort() {} }
    },
    markAuthenticated: () => true,
    async stop() {},
  }
  /** Opens a link that has sent its hello, and obeys none of the rules of a data plane. */
  const client = async () => {
    const stream = open().on('error', () => {})
    const closed = new Promise((resolve) => stream.once('close', resolve))
    const send = (message: object) => stream.write(encodeFrame(message, frameBytesMax))
    send({ id: 0, method: linkMethods.hello, params: { version: linkVersion } })
    await yieldToEventLoop()
    return { stream, send, closed }
  }
  const permits = new NodePermits(
    { name: 'hub', members: () => [], peer: () => undefined, watchMembers: watch, watchPeers: watch },
    clock,
  )
  const carrier = new ControlPlane({
    streams,
    permits,
    calls: answers,
    links,
    self: () => 'hub',
    applied: () => 7,
    isUnreachable: () => false,
    clock,
    logger,
  })
  const addresses = [await carrier.start()]
  const uplink = new Uplink({ streams, addresses, clock, random: seededRandom(1), logger })
  uplink.start()
  return {
    clock,
    carrier,
    gate,
    links,
    written,
    ends,
    sent,
    open,
    client,
    permits,
    uplink,
    calls: new RemoteCalls(uplink, new Keyring([])),
  }
}

describe("the control plane's end of data plane links", () => {
  it('passes on the time and the refunds of a count, and accepts the count of an older data plane', async () => {
    const { calls } = await link({ countAll: async (requests: unknown) => requests })
    const refund = { ...counter, at: 1000, forced: -1 }
    const older = { ...counter, failingClosed: 1 }
    expect(await calls.call('count', [[refund, older]])).to.deep.equal([refund, counter])
  })

  it('rejects unlisted calls, tables and columns, and the rows of mesh nodes', async () => {
    const { calls, written } = await link()
    const member = 'hub_10.0.0.1:7946_1'
    const identity = { name: member, address: '', version: '0.5.0', ttlSeconds: 60, refusesAfterMs: null }
    const refused = [
      ['store.write', [], 'there is no call store.write'],
      ['constructor', [], 'there is no call constructor'],
      ['store.scan', [['cluster']], 'not allowed to read the table cluster'],
      ['store.page', ['counters', { after: null, size: 1 }], 'not allowed to read the table counters'],
      ['store.distinct', ['gateway_consumers', 'xmin'], 'gateway_consumers has no column xmin'],
      [
        'store.find',
        ['gateway_consumers', 'secrets', [], 'primary', []],
        'gateway_consumers has no lookup secrets',
      ],
      [
        'store.suspects',
        [Array(2).fill(['gateway_consumers', { columns: ['id'], texts: ['a'] }])],
        'each table once',
      ],
      ['count', [[{ ...counter, table: 'gateway_consumers' }]], 'there are no counters gateway_consumers'],
      [
        'rows.insert',
        ['gateway_keyauth_credentials', { key: 'k' }],
        'not allowed to write to the table gateway_keyauth_credentials',
      ],
      ['rows.insert', ['tickets', { toString: 'k' }], 'tickets has no column toString'],
      [
        'rows.exchange',
        ['tickets', {}, 'gateway_consumers', {}],
        'not allowed to write to the table gateway_consumers',
      ],
      ['node.register', [identity, null], 'expected the name of a data plane'],
      ['node.force-leave', [member], 'expected the name of a data plane'],
      ['node.row', [member], 'expected the name of a data plane'],
    ] as const
    for (const [method, args, reason] of refused)
      expect((await rejection(calls.call(method as never, args as never))).message).to.include(reason)
    await calls.call('rows.insert', ['tickets', { serial: '1' }])
    expect(written).to.deep.equal(['tickets'])
  })

  it('sends neither the mesh secret nor the Postgres login', async () => {
    const credentials = { id: 'shop', secret: 'hidden key' }
    const cause = new Error('password authentication failed for user "hidden"')
    const { calls, sent } = await link({
      registry: {
        heartbeat: async () => ({ head: stamp, state: 'held', now: 1, credentials, instance: 'hidden' }),
        rows: async () => [{ name: 'hub_hidden:7946_1' }, { name }],
        requireWritable: () => Promise.reject(new LoginRefused(cause, cause.message)),
        leave: () => Promise.reject(new DatastoreError('role "hidden" may not', cause, '25006')),
        forceLeave: () => Promise.reject(cause),
      },
    })
    const registry = remoteRegistry(calls, async () => name)
    expect((await registry.heartbeat(name, 1, 1)).credentials).to.deep.equal({ id: 'shop', secret: '' })
    expect(await registry.rows()).to.deep.equal([{ name }])
    expect(codeOf(await rejection(registry.requireWritable()))).to.equal('datastore-away')
    expect(await rejection(registry.leave(name, 1, 'left'))).to.include({ sqlState: '25006' })
    expect(codeOf(await rejection(registry.forceLeave(name)))).to.equal('datastore-error')
    expect(Buffer.concat(sent).toString()).to.include('shop').and.not.include('hidden')
  })

  it('passes events and rows of any size byte for byte @slow', async () => {
    const body = `${'é😀\n"\ud800'.repeat(partBytes)}.`
    const page = { kind: 'events', events: [{ ...stamp, first: 7, body }], more: false }
    const rows = Array.from({ length: 20_000 }, (_, id) => ({ id, username: `😀 ${id}` }))
    const { calls } = await link({
      cluster: { log: { handleDataPlaneFetch: () => ({ events: [] }) } },
      log: { head: async () => stamp, read: async () => page },
      store: {
        async scan([table]: unknown[], take: (table: unknown, rows: unknown) => void) {
          for (let i = 0; i < rows.length; i += 200) take(table, rows.slice(i, i + 200))
          return { value: rows.length, stamp }
        },
      },
    })
    expect(JSON.stringify(await remoteLog(calls).read(stamp)) === JSON.stringify(page)).to.equal(true)
    const taken: unknown[] = []
    const scanned = await remoteStore(calls, noKeys()).scan([consumer], (_, batch) => taken.push(...batch))
    expect(scanned).to.deep.equal({ value: rows.length, stamp })
    expect(JSON.stringify(taken) === JSON.stringify(rows)).to.equal(true)
  })

  it('withholds a result if the datastore was replaced during the call', async () => {
    let reads = 0
    const { calls, gate } = await link({
      store: {
        async distinct() {
          gate.lastFingerprint = 'second'
          return [`read ${++reads}`]
        },
      },
      writer: () => ({
        async insert() {
          gate.lastFingerprint = `after write ${++reads}`
        },
      }),
    })
    expect(await remoteStore(calls, noKeys()).distinct(consumer, 'username')).to.deep.equal(['read 2'])
    expect(codeOf(await rejection(calls.call('rows.insert', ['tickets', {}])))).to.equal('outcome-unknown')
    expect(reads).to.equal(3)
  })

  it('does not begin a write if the datastore was replaced while the write was queued', async () => {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    let begun = 0
    const writer = (_: unknown, runAlone: CallQueue) => ({
      insert: () => runAlone(async () => ++begun && ended),
    })
    const { calls, gate } = await link({
      writer,
      inspect: async () => ({
        cluster: gate.lastFingerprint,
        isWanted: false,
        fingerprint: gate.lastFingerprint,
      }),
    })
    calls.gate.attach({ heldCluster: async () => 'first', onRestored() {}, async onKeyMissing() {} })
    const writing = [1, 2, 3].map(() => rejection(calls.call('rows.insert', ['tickets', {}])))
    while (begun < 2) await yieldToEventLoop()
    await yieldToEventLoop()
    gate.lastFingerprint = 'empty'
    end()
    expect(await writing[2]).to.include({ condition: 'other-cluster' })
    expect(begun).to.equal(2)
  })

  it('makes its data planes reload if only it has seen the datastore half restored', async () => {
    let fault: unknown
    let loads = 0
    const { calls } = await link({ isUnreachable: () => fault !== undefined, fault: () => fault })
    calls.gate.attach({ heldCluster: async () => 'shop', onRestored: () => loads++, async onKeyMissing() {} })
    await calls.call('log.head', [])
    fault = new DatastoreUnusable('incomplete', 'it lacks a trigger')
    expect(await rejection(calls.call('log.head', []))).to.include({ condition: 'incomplete' })
    fault = undefined
    await calls.call('log.head', [])
    expect(loads).to.equal(1)
  })

  it('lets its data planes detect that they lack a key that it lacks too', async () => {
    let fault: unknown
    const keyId = () => (fault ? '0123456789abcdef' : null)
    const { calls } = await link({
      isUnreachable: () => fault !== undefined,
      fault: () => fault,
      log: { head: async () => (fault ? Promise.reject(fault) : stamp) },
      inspect: async () => ({ cluster: 'shop', isWanted: true, keyId: keyId(), fingerprint: 'first' }),
    })
    const clusters: unknown[] = []
    const onKeyMissing = async (cluster: unknown) => void clusters.push(cluster)
    calls.gate.attach({ heldCluster: async () => 'shop', onRestored() {}, onKeyMissing })
    await calls.call('log.head', [])
    fault = new DatastoreUnusable('key-missing', 'the control plane lacks the key')
    await rejection(calls.call('log.head', []))
    expect(clusters).to.deep.equal([])
    await rejection(calls.call('log.head', []))
    expect(clusters).to.deep.equal(['shop'])
  })

  it('gives only the ids of the rows that a search of the log finds', async () => {
    const deleted = { entity: 'gateway_keyauth_credentials', old: { id: 'one', key: 'hidden' }, new: null }
    const { calls } = await link({ eventPages: { read: async () => ({ events: [deleted] }) } })
    const { events } = await calls.call('log.search', [{ after: 0, size: 10 }])
    expect(events).to.deep.equal([{ ...deleted, old: { id: 'one' } }])
  })

  it('causes an outage error for a read when its link breaks, and an unknown outcome for a write', async () => {
    const begun = Promise.withResolvers<void>()
    const hang = () => new Promise(() => {})
    const { calls, ends } = await link({
      store: { distinct: hang },
      writer: () => ({ insert: () => (begun.resolve() as unknown) ?? hang() }),
    })
    const reading = rejection(remoteStore(calls, noKeys()).distinct(consumer, 'username'))
    const writing = rejection(remoteWriter(calls, async () => {}).insert('tickets', {}))
    await begun.promise
    ends[0]?.destroy()
    expect([codeOf(await reading), codeOf(await writing)]).to.deep.equal([
      'datastore-away',
      'outcome-unknown',
    ])
    // Without a link nothing is sent, so the write has certainly not happened.
    expect(codeOf(await rejection(calls.call('rows.insert', ['tickets', {}])))).to.equal('datastore-away')
  })

  it('bounds the calls of a link, and their share of the pool', async () => {
    let running = 0
    const { calls } = await link({ store: { distinct: () => new Promise(() => running++) } })
    await calls.call('log.head', [])
    const ask = () => calls.call('store.distinct', ['gateway_consumers', 'username'])
    for (let i = 0; i < callsMax; i++) void ask()
    expect(await rejection(ask())).to.be.instanceOf(NoFreeConnection)
    await yieldToEventLoop()
    expect(running).to.equal(6)
  })

  it('notifies its data planes of changes in one notice, which waits longer the more links it has', async () => {
    const { carrier, calls, uplink, clock, client } = await link()
    const heard: unknown[] = []
    uplink.subscribe((position) => heard.push(position))
    const noticesAfter = async (ms: number) => {
      clock.advance(ms)
      // The reply follows a notice on the link.
      await calls.call('log.head', [])
      return heard.splice(0)
    }
    await uplink.link()
    carrier.onApplied()
    carrier.onApplied()
    expect([await noticesAfter(99), await noticesAfter(1)]).to.deep.equal([[], [7]])

    for (let links = 1; links < 100; links++) await client()
    carrier.onApplied()
    expect([await noticesAfter(199), await noticesAfter(1)]).to.deep.equal([[], [7]])
  })

  it('closes a silent link, and rejects another version of the protocol', async () => {
    const { clock, open, sent } = await link()
    const stranger = open()
    const closed = new Promise((resolve) => stranger.on('error', () => {}).once('close', resolve))
    stranger.write(
      encodeFrame({ id: 1, method: linkMethods.hello, params: { version: linkVersion + 1 } }, 1000),
    )
    await yieldToEventLoop()
    expect(Buffer.concat(sent).toString()).to.include(`expected protocol version ${linkVersion}, got`)
    for (let ms = 1000; ms < silenceLimitMs; ms += 1000) clock.advance(1000)
    await yieldToEventLoop()
    expect(stranger.destroyed).to.equal(false)
    clock.advance(1000)
    await closed
  })

  it('survives random frames of any shape, writes nothing for them, and keeps serving its other links @slow', async () => {
    const { calls, open, written, links } = await link()
    const random = seededRandom(61)
    const any = <T>(list: readonly T[]) => list[Math.floor(random.fraction() * list.length)] as T
    const words = [
      'gateway_consumers',
      'cluster',
      '__proto__',
      '',
      '\0',
      'hub_10.0.0.1:7946_1',
      null,
      -1,
      2 ** 53,
      true,
      stamp,
    ]
    const value = (depth: number): unknown => {
      if (depth === 0 || random.fraction() < 0.5) return any(words)
      const members = Array.from({ length: any([0, 1, 2, 3, 5]) }, () => value(depth - 1))
      return random.fraction() < 0.6
        ? members
        : Object.fromEntries(members.map((one) => [any(['name', 'life', 'id']), one]))
    }
    const { fingerprint: guard } = await calls.call('inspect', [])
    const methods = [...Object.keys(listedCalls), ...Object.values(linkMethods), 'toString']
    for (let round = 0; round < 60; round++) {
      const stream = open().on('error', () => {})
      const send = (message: unknown) => stream.write(encodeFrame(message, 1 << 20))
      if (round % 5 > 0) send({ id: 0, method: linkMethods.hello, params: { version: linkVersion } })
      for (let id = 1; id <= 20; id++)
        send({ id, method: any(methods), params: any([{ guard, args: value(3) }, value(3)]) })
      send(any([value(3), { method: any(methods), params: value(2) }]))
      stream.end(Buffer.from(random.hex(any([3, 8, 40])), 'hex'))
      await yieldToEventLoop()
    }
    expect(written).to.deep.equal([])
    expect(links.all()).to.deep.equal([])
    expect(await calls.call('log.head', [])).to.deep.equal(stamp)
  })

  it('lets valid calls and notices with one invalid value reach no table but the offered ones @slow', async () => {
    const reached = new Set<string>()
    const tablesUsed = new Set<unknown>()
    const use = (part: string, ...tables: unknown[]) => {
      reached.add(part)
      for (const table of tables) tablesUsed.add(table)
      return Promise.resolve([])
    }
    const { calls, uplink, client, permits } = await link({
      suspects: {
        readAll: (all: { table: { name: string } }[]) =>
          use('suspects', ...all.map(({ table }) => table.name)),
        readOne: (table: string) => use('suspect', table),
      },
      countAll: (all: { table: string }[]) => use('count', ...all.map(({ table }) => table)),
      marks: () => use('marks'),
      invalidate: async () => {},
      schema: () => use('schema'),
      notes: { read: () => use('notes'), noteOtherCluster: () => use('note') },
      writer: () => ({ exchange: (from: string, _: unknown, to: string) => use('exchange', from, to) }),
    })
    const { fingerprint: guard } = await calls.call('inspect', [])
    const ask = { key: 'shop', conn: 1, burst: 1, policy: 'cluster', waitMs: 5, isHeld: false }
    const call = (method: string, ...args: unknown[]) => ({ id: 1, method, params: { guard, args } })
    const valid = [
      call('store.suspects', [['gateway_consumers', { columns: ['id'], texts: ['a'] }]]),
      call('store.suspect', 'gateway_consumers', counter.api),
      call('count', [counter]),
      call('rows.exchange', 'tickets', { serial: '1' }, 'tickets', { serial: '2' }),
      ...['marks', 'schema', 'notes.read', 'notes.other-cluster'].map((method) => call(method)),
      { method: linkMethods.permitOrders, params: [{ id: 1, ask }, { id: 2, ask }, { id: 1 }] },
      { method: linkMethods.introduce, params: { name, life: 1 } },
    ]
    const random = seededRandom(62)
    const any = <T>(list: readonly T[]) => list[Math.floor(random.fraction() * list.length)] as T
    const wrong = ['cluster', 'counters', '__proto__', '\0', '', null, -1, 0.5, 2 ** 53, true, [], {}]
    const spoil = (value: unknown): unknown => {
      if (typeof value !== 'object' || value === null || random.fraction() < 0.1) return any(wrong)
      const key = any(Object.keys(value).filter((key) => key !== 'guard')) ?? '0'
      return Object.assign(structuredClone(value), { [key]: spoil(Reflect.get(value, key)) })
    }
    let mostHeld = 0
    for (const message of valid) {
      for (let round = 0; round < 20; round++) {
        const { stream, send } = await client()
        send({ ...message, params: round === 0 ? message.params : spoil(message.params) })
        await yieldToEventLoop()
        mostHeld = Math.max(mostHeld, permits.counts.held + permits.counts.waiting)
        stream.destroy()
      }
    }
    await yieldToEventLoop()
    expect([...reached]).to.have.lengthOf(8)
    expect([...tablesUsed]).to.have.members(['gateway_consumers', 'windows', 'tickets'])
    expect([mostHeld > 0, permits.counts.held, permits.counts.waiting]).to.deep.equal([true, 0, 0])
    expect(uplink.carrier).to.equal('hub')
  })

  it('accepts no name that is invalid in a header, and no string with terminal control characters', async () => {
    const { calls, client, links } = await link()
    const identity = { name, address: '::1', version: '0.5.0', ttlSeconds: 60, refusesAfterMs: null }
    const names = ['a\r\n', '😀', 'a, b', '"'].map((host) => ({ name: `${host}_data-plane_1` }))
    for (const odd of [...names, { address: '\x1b[2J' }, { version: '\n' }]) {
      const { message } = await rejection(calls.call('node.register', [{ ...identity, ...odd }, null]))
      expect(message).to.include('rejected the call').and.include(Object.keys(odd)[0])
    }
    const { send, closed } = await client()
    send({ method: linkMethods.introduce, params: { ...names[0], life: 1 } })
    await closed
    expect(links.all()).to.deep.equal([])
  })

  it('passes on no value that is nested too deeply, in a call or in a reply', async () => {
    const { calls, uplink, links, written } = await link()
    const nested = (depth: number) => JSON.parse('['.repeat(depth) + ']'.repeat(depth))
    uplink.introduce({ name, life: 1 }, (_, depth) => nested(depth as number))
    const { message } = await rejection(calls.call('rows.insert', ['tickets', { serial: nested(depthMax) }]))
    expect([message, written]).to.deep.equal([`the control plane rejected the call: ${tooDeep}`, []])
    const [carried] = links.all() as [DataPlaneLink]
    expect(await carried.call('verify', depthMax, 1000)).to.deep.equal(nested(depthMax))
    expect(await rejection(carried.call('verify', depthMax + 1, 1000))).to.include({ message: tooDeep })
  })
})

describe('the limits of a control plane for its data plane links', () => {
  const hang = () => new Promise(() => {})

  it('reject the calls beyond the limit of a client that does not count them', async () => {
    let begun = 0
    const { client, sent } = await link({ countAll: () => ++begun && hang() })
    const { send } = await client()
    for (let id = 0; id <= callsMax; id++) send({ id, method: 'count', params: { args: [[]] } })
    await yieldToEventLoop()
    expect(begun).to.equal(callsMax)
    expect(`${sent.at(-1)}`).to.include(`${callsMax} calls are being handled`)
  })

  it('close a link at the header of a frame that is too long', async () => {
    const { stream, closed } = await (await link()).client()
    const header = Buffer.alloc(4)
    header.writeUInt32BE(frameBytesMax + 1)
    stream.write(header)
    await closed
  })

  it('fail a call that is too long for a frame without reporting an outage or an unknown outcome', async () => {
    const { calls } = await link()
    const error = await rejection(
      calls.call('rows.insert', ['tickets', { serial: 'x'.repeat(frameBytesMax) }]),
    )
    expect(codeOf(error)).to.equal('datastore-error')
    expect(await calls.call('log.head', [])).to.deep.equal(stamp)
  })

  it('close a link whose client reads no replies', async () => {
    const answer = 'x'.repeat(frameBytesMax / 2)
    let answers = 0
    const { stream, send, closed } = await (
      await link({ invalidate: async () => ++answers && answer })
    ).client()
    stream.pause()
    for (let id = 0; id < 100 && !stream.destroyed; id++) {
      send({ id, method: 'invalidate', params: { args: [{ hashes: [], hasGap: false }] } })
      await yieldToEventLoop()
    }
    await closed
    expect(answers).to.be.closeTo(unsentBytesMax / answer.length, 3)
  })

  it('reject the hello of one link too many @slow', async () => {
    const { open, client, uplink, sent } = await link()
    await uplink.link()
    for (let links = 2; links < linksMax; links++) open()
    await client()
    expect(`${sent.at(-1)}`).to.include('"name":"hub"')
    await client()
    expect(`${sent.at(-1)}`).to.include(`this node already serves ${linksMax} data planes`)
  })

  it('reject a call whose queue is full, and keep the other queues open', async () => {
    const { scan, read } = createCallQueues(10)
    for (let i = 0; i < waitingMax + 2; i++) void scan(hang)
    expect(await rejection(scan(hang))).to.be.instanceOf(NoFreeConnection)
    expect(await read(async () => 'rows')).to.equal('rows')
  })

  it('apply to waiting counters and large calls, even after their links have closed @slow', async () => {
    const { promise: counted, resolve: finish } = Promise.withResolvers<never[]>()
    const { calls, client } = await link({ countAll: () => counted })
    const leaveBehind = async (requests: object[], times: number) => {
      const { stream, send } = await client()
      for (let id = 0; id < times; id++) send({ id, method: 'count', params: { args: [requests] } })
      await yieldToEventLoop()
      stream.destroy()
    }
    const large = { ...counter, identifier: 'x'.repeat(waitingCharactersMax / 10) }
    await leaveBehind([large], 9)
    expect(await rejection(calls.call('count', [[large]]))).to.be.instanceOf(NoFreeConnection)
    expect(await calls.call('log.head', [])).to.deep.equal(stamp)
    const windows = { ...counter, sizes: Array(100).fill(60) }
    await leaveBehind(Array(2).fill(windows), waitingCountersMax / 200 - 1)
    expect(await rejection(calls.call('count', [[windows, windows]]))).to.be.instanceOf(NoFreeConnection)
    finish([])
    await yieldToEventLoop()
    expect(await calls.call('count', [[large, windows, windows]])).to.deep.equal([])
  })
})

describe('the open chunked replies of a control plane', () => {
  const refusal = (open: () => unknown) => expect(open).to.throw(NoFreeConnection)

  it('are bounded for each link, and dropped with it or when nobody fetches them', () => {
    const clock = new ManualClock()
    const parcels = new OpenChunkedReplies(clock)
    const [one, other, parcel] = [{}, {}, new ChunkedReply().close('1')]
    const fill = () => Array.from({ length: repliesPerLinkMax }, () => parcels.open(one, parcel))
    const [id = 0] = fill()
    refusal(() => parcels.open(one, parcel))
    expect(() => parcels.next(other, id)).to.throw(`there is no parcel ${id}`)
    parcels.dropAll(one)
    fill()
    clock.advance(replyIdleMs)
    expect(parcels.next(one, parcels.open(one, parcel)).isLast).to.equal(true)
    expect(clock.pending).to.equal(0)
  })

  it('are bounded in bytes, and a reply that links share counts only once', () => {
    const parcels = new OpenChunkedReplies(new ManualClock())
    const large = () => ({ bytes: openReplyBytesMax * 0.6, parts: ['part'] }) as ChunkedReply
    const [links, parcel] = [[{}, {}], large()]
    const ids = links.map((link) => parcels.open(link, parcel))
    for (const [i, link] of links.entries()) {
      refusal(() => parcels.open({}, large()))
      parcels.next(link, ids[i] as number)
    }
    parcels.open({}, large())
  })

  it('delay a scan while they exceed their share of the memory limit, and reject none', async () => {
    const rows = [{ id: 'x'.repeat(100_000) }]
    let scans = 0
    const { calls, carrier, client } = await link({
      beforeScan: () => carrier.whenRepliesFit(16),
      store: {
        async scan([table]: unknown[], take: (table: unknown, rows: unknown) => void) {
          take(table, rows)
          return { value: ++scans, stamp }
        },
      },
    })
    const turns = async () => {
      for (let i = 0; i < 20; i++) await yieldToEventLoop()
    }
    const { fingerprint: guard } = await calls.call('inspect', [])
    const stalled = await client()
    stalled.send({ id: 1, method: 'store.scan', params: { guard, args: [[consumer.name]] } })
    await turns()
    const taken: unknown[] = []
    const scanned = remoteStore(calls, noKeys()).scan([consumer], (_, batch) => taken.push(...batch))
    await turns()
    expect([scans, await calls.call('log.head', [])]).to.deep.equal([1, stamp])
    stalled.stream.destroy()
    expect([await scanned, taken]).to.deep.equal([{ value: 2, stamp }, rows])
  })
})
