// Test suite for the Postgres datastore and the simulated one, which is useful only as far as both behave
// alike.

import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import type { Row } from '../../../src/base/json.ts'
import type { Stamp } from '../../../src/base/stamp.ts'
import type { NodeIdentity, SeenRegistration } from '../../../src/cluster/membership/registry.ts'
import { extendsChain } from '../../../src/event-log/digest.ts'
import { type LogEvent, transactionsOf } from '../../../src/event-log/event.ts'
import type { MeshDatastore } from '../../../src/node/agent/agent-datastore.ts'
import { changeOf } from '../event-log/log.ts'
import { byKey, consumer, credential } from '../model/tables.ts'
import { readAll } from './read-all.ts'
import { exchangeRow, insertRow, removeRow, updateRow } from './single-writes.ts'

export interface DatastoreWorld {
  /** Opens the datastore as another process would. */
  client(): MeshDatastore
  /** Moves the node's last heartbeat and forced leave into the past. */
  age(name: string, byMs: number): Promise<void>
  /** Deletes the events before `position`. */
  cutOff(position: number): Promise<void>
  /** Breaks all LISTEN connections. */
  breakListening(): Promise<void>
  /** Lets time pass until `promise` settles. */
  outcome<T>(promise: Promise<T>): Promise<T>
  until(isTrue: () => boolean, claim: string): Promise<void>
  stop(): Promise<void>
}

const identity = (name: string, differently: Partial<NodeIdentity> = {}): NodeIdentity => ({
  name,
  address: '10.0.0.1:7946',
  version: '1',
  ttlSeconds: 60,
  refusesAfterMs: null,
  ...differently,
})

export function datastoreSuite(form: string, makeWorld: () => Promise<DatastoreWorld>): void {
  describe(`the ${form} datastore`, () => {
    let world: DatastoreWorld
    let one: MeshDatastore
    let other: MeshDatastore
    /** The head of the log after the migrations. Tests count positions from here. */
    let start: Stamp
    const since = (position: number) => position - start.position
    beforeEach(async () => {
      world = await makeWorld()
      one = world.client()
      other = world.client()
      start = await done(one.log.head())
    })
    afterEach(() => world.stop())

    const done = <T>(promise: Promise<T>): Promise<T> => world.outcome(promise)
    const thrown = async (promise: Promise<unknown>): Promise<unknown> =>
      done(promise.then(() => expect.fail('nothing was thrown'), codeOf))
    const named = (username: string, by = one) => done(insertRow(by.store, consumer, { username }, 'suite'))
    const written = async (): Promise<LogEvent[]> => {
      const events: LogEvent[] = []
      let applied = start
      for (let more = true; more; ) {
        const page = await done(one.log.read(applied))
        if (page.kind !== 'events') throw new Error(page.kind)
        events.push(...page.events)
        applied = page.events.at(-1) ?? applied
        more = page.more
      }
      return events
    }
    it('gives writes positions without gaps, in the order of visibility, with chained digests', async () => {
      const writes = Array.from({ length: 12 }, (_, i) => (i % 2 ? one : other).store)
      const answers = await done(
        Promise.all(writes.map((store, i) => insertRow(store, consumer, { username: `u${i}` }))),
      )
      const events = await written()
      expect(extendsChain(start, events)).to.equal(true)
      expect(answers.map(({ stamp }) => stamp.position).sort((a, b) => a - b)).to.deep.equal(
        events.map(({ position }) => position),
      )
      for (const { row, stamp } of answers) {
        const event = events.find(({ position }) => position === stamp.position) as LogEvent
        expect(stamp.digest).to.equal(event.digest)
        expect(changeOf(event)).to.deep.include({
          entity: 'gateway_consumers',
          operation: 'create',
          old: null,
          new: row,
        })
      }
    })

    it('keeps a row and its cascade in one transaction', async () => {
      const { row } = await named('owner')
      for (const key of ['a', 'b']) {
        await done(insertRow(one.store, credential, { consumer: row.id as string, key }))
      }
      const removed = await done(removeRow(one.store, consumer, { id: row.id as string }, 'somebody'))
      const last = transactionsOf(await written()).at(-1) as LogEvent[]
      expect(last.map(changeOf).map(({ entity, operation }) => `${operation} ${entity}`)).to.have.members([
        'delete gateway_consumers',
        'delete gateway_keyauth_credentials',
        'delete gateway_keyauth_credentials',
      ])
      expect(last.map(changeOf).map(({ actor }) => actor)).to.deep.equal(['somebody', 'somebody', 'somebody'])
      expect(removed?.stamp).to.deep.equal({ position: last.at(-1)?.position, digest: last.at(-1)?.digest })
    })

    it('logs rows that are written together as one transaction', async () => {
      const heard: number[] = []
      const subscription = other.subscribe((payload) => heard.push(since(Number(payload))))
      await done(subscription.listening)
      const { rows, stamp } = await done(
        one.store.write('somebody', async (rows) => {
          const { id } = await rows.insert(consumer, { username: 'owner' })
          for (const key of ['a', 'b']) await rows.insert(credential, { consumer: id as string, key })
          await rows.remove(credential, { key: 'a' })
        }),
      )
      await named('next')
      await world.until(() => heard.length === 2, 'it hears of both')
      expect(heard).to.deep.equal([1, 5])
      const [together = []] = transactionsOf(await written())
      expect(together.map(({ first }) => since(first))).to.deep.equal([1, 1, 1, 1])
      const changes = together.map(changeOf)
      expect(changes.map(({ actor }) => actor)).to.deep.equal(Array(4).fill('somebody'))
      expect(changes.map((change) => change.new ?? change.old)).to.deep.equal(rows.map(({ row }) => row))
      expect(stamp).to.deep.equal({ position: start.position + 4, digest: together.at(-1)?.digest })
      await done(subscription.close())
    })

    it('stamps reads with the log head of the same snapshot, also without a row', async () => {
      const { row, stamp } = await named('owner')
      const given = { consumer: row.id as string, key: 'k' }
      const { row: made, stamp: later } = await done(insertRow(one.store, credential, given))
      const found = await done(other.store.find(credential, byKey, [['k']], 'primary'))
      expect(found).to.deep.include({ value: [made], stamp: later })
      const absent = await done(other.store.find(credential, byKey, [['none']], 'primary'))
      expect(absent).to.deep.include({ value: [], stamp: later })
      expect(await done(readAll(other.store, consumer))).to.deep.equal({ value: [row], stamp: later })
      const many = await done(other.store.find(credential, byKey, [['k'], ['none']], 'primary'))
      expect(many).to.deep.include({ value: [made], stamp: later })
      expect(later.position).to.equal(stamp.position + 1)
    })

    it('runs concurrent updates of a row one after the other', async () => {
      const { row } = await named('0')
      const add = (store: MeshDatastore['store']) =>
        updateRow(store, consumer, { id: row.id as string }, (now) => ({
          username: `${Number(now.username) + 1}`,
        }))
      await done(Promise.all([one, other, one, other].map(({ store }) => add(store))))
      expect((await done(one.store.read(consumer, { id: row.id as string })))?.username).to.equal('4')
    })

    it('exchanges one row for another in a transaction, for one of several concurrent callers', async () => {
      const { row } = await named('owner')
      const given = { consumer: row.id as string, key: 'old' }
      const { row: old } = await done(insertRow(one.store, credential, given))
      const exchange = (by: MeshDatastore, key: string) =>
        exchangeRow(
          by.store,
          credential,
          { key: 'old' },
          credential,
          (taken) => ({ consumer: taken.consumer as string, key }),
          'somebody',
        )
      const got = await done(Promise.all([one, other, one, other].map((by, i) => exchange(by, `new-${i}`))))
      const [made, ...others] = got.filter((written) => written !== null)
      expect(others).to.deep.equal([])
      expect(made).to.deep.include({ operation: 'create' })
      expect(made?.row).to.include({ consumer: row.id })
      expect(made?.row.id).to.not.equal(old.id)
      expect((await done(readAll(other.store, credential))).value).to.deep.equal([made?.row])
      const last = transactionsOf(await written()).at(-1) as LogEvent[]
      expect(last.map(changeOf).map(({ operation, actor }) => `${operation} by ${actor}`)).to.deep.equal([
        'delete by somebody',
        'create by somebody',
      ])
      expect(made?.stamp.position).to.equal(last.at(-1)?.position)
    })

    it('rolls back an exchange whose new row is rejected', async () => {
      const { row } = await named('owner')
      await done(insertRow(one.store, credential, { consumer: row.id as string, key: 'old' }))
      const nobody = { consumer: '00000000-0000-4000-8000-000000000000', key: 'new' }
      const exchange = exchangeRow(one.store, credential, { key: 'old' }, credential, () => nobody)
      expect(await thrown(exchange)).to.equal('does-not-exist')
      expect((await done(readAll(other.store, credential))).value.map(({ key }) => key)).to.deep.equal([
        'old',
      ])
    })

    it('rejects rows that violate constraints, without an event', async () => {
      await named('taken')
      expect(await thrown(insertRow(one.store, consumer, { username: 'taken' }))).to.equal('already-exists')
      const nobody = { consumer: '00000000-0000-4000-8000-000000000000', key: 'k' }
      expect(await thrown(insertRow(one.store, credential, nobody))).to.equal('does-not-exist')
      const refuse = (): Row => {
        throw Object.assign(new Error('no'), { code: 'changed-my-mind' })
      }
      expect(await thrown(updateRow(one.store, consumer, { username: 'taken' }, refuse))).to.equal(
        'changed-my-mind',
      )
      expect(await done(updateRow(one.store, consumer, { username: 'none' }, refuse))).to.equal(null)
      expect(await written()).to.have.length(1)
    })

    it('distinguishes following events from a diverged history and from pruned positions', async () => {
      await named('a')
      await named('b')
      const head = (await named('c')).stamp
      const read = async (position: number, digest: string) => {
        const page = await done(one.log.read({ position, digest }))
        return page.kind === 'events' ? page.events.map((event) => since(event.position)) : page.kind
      }
      expect(await read(head.position, head.digest)).to.deep.equal([])
      expect(await read(start.position, start.digest)).to.deep.equal([1, 2, 3])
      expect(await read(start.position, 'f'.repeat(64))).to.equal('other-history')
      expect(await read(head.position + 1, head.digest)).to.equal('other-history')
      await world.cutOff(head.position)
      expect(await read(start.position, start.digest)).to.equal('jump')
      expect(await read(head.position, head.digest)).to.deep.equal([])
    })

    it('checks whether two stamps (position and digest) are in the log', async () => {
      const a = (await named('a')).stamp
      const b = (await named('b')).stamp
      const hasBoth = (...stamps: [Stamp, Stamp]) => done(other.log.hasBoth(...stamps))
      expect(await hasBoth(start, b)).to.equal(true)
      expect(await hasBoth(b, a)).to.equal(true)
      expect(await hasBoth({ ...a, digest: b.digest }, b)).to.equal(false)
      expect(await hasBoth(a, { ...b, position: b.position + 1 })).to.equal(false)
      await world.cutOff(b.position)
      expect(await hasBoth(a, b)).to.equal(false)
    })

    it('notifies listeners once per transaction, when it can be read', async () => {
      const heard: number[] = []
      const seen: Promise<number>[] = []
      const subscription = other.subscribe((payload) => {
        heard.push(since(Number(payload)))
        seen.push(other.log.head().then(({ position }) => position))
      })
      await done(subscription.listening)
      const { row } = await named('owner')
      await done(insertRow(one.store, credential, { consumer: row.id as string, key: 'k' }))
      await done(removeRow(one.store, consumer, { id: row.id as string }))
      await world.until(() => heard.length === 3, 'it hears of all')
      expect(heard).to.deep.equal([1, 2, 3])
      const positions = await done(Promise.all(seen))
      for (const [i, position] of positions.entries()) expect(since(position)).to.be.at.least(i + 1)
      await done(subscription.close())
    })

    it('reports a broken connection to a listener, without missed notifications', async () => {
      const heard: unknown[] = []
      const first = other.subscribe((payload) => heard.push(payload))
      await done(first.listening)
      const ended = first.ended.then(
        () => 'resolved',
        () => 'broken',
      )
      await world.breakListening()
      expect(await done(ended)).to.equal('broken')
      await named('missed')
      const again = other.subscribe((payload) => heard.push(since(Number(payload))))
      await done(again.listening)
      await named('heard')
      await world.until(() => heard.length > 0, 'it hears of the second')
      expect(heard).to.deep.equal([2])
      await done(Promise.all([first.close(), again.close()]))
    })

    const rowOf = async (name: string) => (await done(one.registry.rows())).find((row) => row.name === name)

    it('starts a generation at the position of each registration, if the caller knows the previous one', async () => {
      const life = (await done(one.registry.register(identity('a'), undefined))) as number
      expect(since(life)).to.equal(1)
      expect(await done(other.registry.register(identity('a'), undefined))).to.equal(undefined)
      expect(await done(other.registry.register(identity('a'), life + 7))).to.equal(undefined)
      expect((await done(one.log.head())).position).to.equal(life)
      expect(await done(other.registry.register(identity('a'), life))).to.equal(life + 1)
      expect(await rowOf('a')).to.deep.include({
        name: 'a',
        life: life + 1,
        status: 'alive',
        expired: false,
      })
      // A registration's row image is recognisable because it has no generation (`life`) yet.
      const images = (await written()).map(changeOf).map((change) => [change.operation, change.new?.life])
      expect(images).to.deep.equal([
        ['create', null],
        ['update', null],
      ])
    })

    it('returns the state of a registration with each heartbeat, and the log head, without an event', async () => {
      const life = (await done(one.registry.register(identity('a'), undefined))) as number
      const beat = async (whose: number) => (await done(one.registry.heartbeat('a', whose, 1))).state
      const head = await done(one.log.head())
      expect(await done(one.registry.heartbeat('a', life, 1))).to.deep.include({ state: 'held', head })
      expect(await beat(life + 8)).to.equal('taken')
      expect((await rowOf('a'))?.applied).to.equal(1)
      expect(await done(one.log.head())).to.deep.equal(head)
      expect(await done(other.registry.forceLeave('a'))).to.equal(true)
      expect(await beat(life)).to.equal('forced-out')
      expect(await done(other.registry.forceLeave('none'))).to.equal(false)
      await world.age('a', 70_000)
      await done(other.registry.removeExpired(['a']))
      expect(await beat(life)).to.equal('gone')
      expect(await done(one.registry.restore(identity('a'), life))).to.equal(true)
      expect(await beat(life)).to.equal('held')
      expect(await done(other.registry.restore(identity('a'), life))).to.equal(false)
    })

    describe('writing back a lost row', () => {
      const rowOf = async (name: string) => (await done(one.registry.rows())).find((row) => row.name === name)
      /** Returns a registration in generation 900 of a lost history, seen `ageMs` ago. */
      const lostRow = async (name: string, ageMs: number): Promise<SeenRegistration> => {
        const { id: cluster } = await done(one.registry.credentials('secret'))
        const { now } = await done(one.registry.heartbeat(name, 900, 0))
        const times = { lastSeenAt: now - ageMs, silentMs: 0, expired: false }
        const state = { status: 'alive', forced: false, life: 900, applied: 900 } as const
        const node = { ...identity(name, { refusesAfterMs: 5000 }), ...state, ...times }
        return { node, cluster, stamp: { position: 901, digest: 'ab'.repeat(32) }, ageMs }
      }
      const writeBack = (seen: SeenRegistration) => done(other.registry.writeBack(seen))

      it('inserts the row once, and only into another history of its own cluster', async () => {
        const seen = await lostRow('a', 5000)
        expect(await writeBack({ ...seen, cluster: 'another' })).to.equal(false)
        expect(await writeBack({ ...seen, stamp: start })).to.equal(false)
        expect([await writeBack(seen), await writeBack(seen)]).to.deep.equal([true, false])
        expect(await rowOf('a')).to.include({
          ...identity('a', { refusesAfterMs: 5000 }),
          life: 900,
          status: 'alive',
          expired: false,
        })
      })

      it('replaces an earlier generation, but no newer one, even if one of the clocks is wrong', async () => {
        const seen = await lostRow('a', 5000)
        const life = (await done(one.registry.register(identity('a'), undefined))) as number
        const ahead = { ...seen.node, lastSeenAt: seen.node.lastSeenAt + 60_000 }
        for (const late of [seen, { ...seen, node: ahead }, { ...seen, ageMs: 0 }])
          expect(await writeBack(late)).to.equal(false)
        await done(one.registry.leave('a', life, 'left'))
        await world.age('a', 50_000)
        expect(await writeBack(seen)).to.equal(true)
        expect(await rowOf('a')).to.include({ life: 900, status: 'alive' })
      })

      it('undoes no removal, whichever generation the row had then', async () => {
        for (const name of ['written-back', 'alive', 'left']) {
          const seen = await lostRow(name, 5000)
          if (name === 'written-back') await writeBack(seen)
          else {
            const life = (await done(one.registry.register(identity(name), undefined))) as number
            if (name === 'left') await done(one.registry.leave(name, life, 'left'))
          }
          await world.age(name, 50_000)
          await done(one.registry.forceLeave(name))
          expect(await writeBack(seen), name).to.equal(false)
          expect(await rowOf(name), name).to.include({ status: 'left' })
        }
      })
    })

    it('returns with a commit the nodes that must acknowledge it: registered ones, and forced out ones that may still serve', async () => {
      const recipients = async (username: string) => {
        const { nodes } = await named(username)
        return nodes
          .map(
            ({ name, life, lapsesMs }) => `${name} ${since(life)} ${lapsesMs === null ? 'stays' : 'lapses'}`,
          )
          .sort()
      }
      expect(await recipients('0')).to.deep.equal([])
      for (const name of ['a', 'b', 'c']) {
        await done(
          one.registry.register(identity(name, { refusesAfterMs: name === 'b' ? 5000 : null }), undefined),
        )
      }
      expect(await recipients('1')).to.deep.equal(['a 2 stays', 'b 3 stays', 'c 4 stays'])
      for (const name of ['a', 'b']) await done(one.registry.forceLeave(name))
      expect(await recipients('2')).to.deep.equal(['b 3 lapses', 'c 4 stays'])
      await world.age('b', 6000)
      await done(other.registry.leave('c', start.position + 4, 'leaving'))
      expect(await recipients('3')).to.deep.equal(['c 4 stays'])
      await done(other.registry.leave('c', start.position + 4, 'left'))
      expect(await recipients('4')).to.deep.equal([])
    })

    it('returns which of these nodes are expired, and deletes only their rows', async () => {
      for (const name of ['a', 'b']) await done(one.registry.register(identity(name), undefined))
      await world.age('a', 61_000)
      const rows = await done(one.registry.rows())
      expect(rows.map(({ name, expired }) => [name, expired])).to.deep.equal([
        ['b', false],
        ['a', true],
      ])
      const { nodes } = await named('x')
      expect(nodes.map(({ name, expired }) => `${name} ${expired}`).sort()).to.deep.equal([
        'a true',
        'b false',
      ])
      await done(other.registry.removeExpired(['a', 'b']))
      expect((await done(one.registry.rows())).map(({ name }) => name)).to.deep.equal(['b'])
    })

    it('records the return of a member once per interval, and not in an old generation', async () => {
      const life = (await done(one.registry.register(identity('a'), undefined))) as number
      await done(one.registry.rejoin('a', life, 60_000))
      await done(other.registry.rejoin('a', life, 60_000))
      await done(other.registry.rejoin('a', life + 8, 0))
      const changes = (await written()).map(changeOf)
      expect(changes).to.have.length(2)
      expect(changes[1]).to.have.nested.include({
        operation: 'update',
        'old.life': life,
        'new.life': life,
        'new.status': 'alive',
      })
    })
  })
}
