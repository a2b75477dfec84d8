import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { codeOf } from '../../../src/base/errors.ts'
import { type Logger, silentLogger } from '../../../src/base/logs/logger.ts'
import { LoadOvertaken } from '../../../src/catalog/errors.ts'
import { DatastoreAway, DatastoreError, NoFreeConnection } from '../../../src/datastore/postgres/errors.ts'
import type { LogEvent } from '../../../src/event-log/event.ts'
import { Follower } from '../../../src/event-log/follower.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { MemoryLog, parts, Recorder } from '../../support/event-log/log.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the event log follower', () => {
  const followers: Follower[] = []

  function follow(log = new MemoryLog()) {
    const subscriber = new Recorder(log)
    const follower = new Follower({ ...parts, log, subscriber, logger: silentLogger })
    followers.push(follower)
    return { log, subscriber, follower }
  }

  async function following() {
    const all = follow()
    all.log.append('create')
    await all.follower.start()
    return all
  }

  afterEach(() => {
    for (const follower of followers.splice(0)) follower.stop()
  })

  it('loads first, and applies only later events', async () => {
    const { log, subscriber, follower } = follow()
    log.append('create', 'create')
    subscriber.onLoad = () => {
      subscriber.onLoad = () => {}
      log.append('update')
    }
    await follower.start()
    log.append('delete')
    await follower.waitForPosition(4, 1000)
    expect(subscriber.loads).to.deep.equal(['start'])
    expect(subscriber.positions()).to.deep.equal([4])
    expect(follower.applied()).to.deep.equal(log.at(4))
  })

  it('lets the subscriber prepare events that it has read, and applies them even if that fails', async () => {
    const { log, subscriber, follower } = await following()
    const prepared: number[][] = []
    Object.assign(subscriber, {
      prepare: async (events: readonly LogEvent[]) => {
        prepared.push([...events.map(({ position }) => position), ...subscriber.positions()])
        throw new Error('no')
      },
    })
    const { position } = log.append('create', 'update')
    await follower.waitForPosition(position, 1000)
    expect(prepared).to.deep.equal([[2, 3]])
    expect(subscriber.positions()).to.deep.equal([2, 3])
  })

  describe('with pushed events', () => {
    it('verifies and applies the next ones at once', async () => {
      const { log, subscriber, follower } = await following()
      const head = log.append('update', 'update')
      expect(follower.applyPushed(log.events.slice(2))).to.equal('applied')
      expect(follower.applied()).to.deep.equal(head)
      expect(subscriber.positions()).to.deep.equal([2, 3])
    })

    it('applies only new ones, and recognises applied ones', async () => {
      const { log, subscriber, follower } = await following()
      log.append('update')
      follower.applyPushed(log.events.slice(2))
      log.append('update')
      expect(follower.applyPushed(log.events.slice(2))).to.equal('applied')
      expect(follower.applyPushed(log.events.slice(2))).to.equal('known')
      expect(subscriber.positions()).to.deep.equal([2, 3])
    })

    it('applies none after a gap', async () => {
      const { log, subscriber, follower } = await following()
      log.append('update')
      log.append('update')
      expect(follower.applyPushed(log.events.slice(3))).to.equal('gap')
      expect(subscriber.positions()).to.deep.equal([])
    })

    it('reloads if their digests belong to another history', async () => {
      for (const ahead of [true, false]) {
        const { log, subscriber, follower } = await following()
        const mine = log.append('update')
        if (!ahead) await follower.waitForPosition(mine.position, 1000)
        const forged = { ...log.events[2], digest: 'f'.repeat(64) } as (typeof log.events)[number]
        expect(follower.applyPushed([forged])).to.equal('other-history')
        await eventually(() => expect(subscriber.loads.length).to.equal(2))
      }
    })

    it('applies none twice if a running read returns them too', async () => {
      const { log, subscriber, follower } = await following()
      const sent = Promise.withResolvers<void>()
      log.append('update')
      log.delay = () => sent.promise
      follower.requestPull()
      await eventually(() => expect(log.reads).to.be.above(1))
      expect(follower.applyPushed(log.events.slice(2))).to.equal('applied')
      log.delay = () => {}
      sent.resolve()
      await follower.waitForPosition(log.append('update').position, 1000)
      expect(subscriber.positions()).to.deep.equal([2, 3])
      expect(subscriber.loads).to.deep.equal(['start'])
    })

    it('reloads if a running read returns another history', async () => {
      const { log, subscriber, follower } = await following()
      const lost = log.append('update')
      const pushed = log.events.slice(2)
      log.cut(2)
      const sent = Promise.withResolvers<void>()
      const head = log.append('delete', 'delete')
      log.delay = () => sent.promise
      follower.requestPull()
      await eventually(() => expect(log.reads).to.be.above(1))
      expect(follower.applyPushed(pushed)).to.equal('applied')
      expect(follower.applied()).to.deep.equal(lost)
      log.delay = () => {}
      sent.resolve()
      await until(() => follower.applied().digest === head.digest)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
      expect(subscriber.positions()).to.deep.equal([2])
    })

    it('reloads after a reset event among them', async () => {
      const { log, subscriber, follower } = await following()
      log.append('reset')
      expect(follower.applyPushed(log.events.slice(2))).to.equal('gap')
      await eventually(() => expect(subscriber.loads.length).to.equal(2))
    })
  })

  it('has applied the head when start resolves, even after events during the load', async () => {
    const { log, follower, subscriber } = follow()
    subscriber.load = async () => {
      const stamp = log.at(0)
      log.append('create')
      return stamp
    }
    await follower.start()
    expect(follower.applied().position).to.equal(1)
    expect(subscriber.positions()).to.deep.equal([1])
  })

  it('delivers each transaction complete, once and in order, over many pages', async () => {
    const { log, subscriber, follower } = await following()
    log.pageTransactions = 2
    for (let i = 0; i < 9; i++) log.append(...Array(i + 1).fill('update'))
    const head = log.append('create')
    follower.requestPull()
    await follower.waitForPosition(head.position, 1000)
    expect(subscriber.positions()).to.deep.equal(Array.from({ length: 46 }, (_, i) => i + 2))
    expect(subscriber.transactions.map((events) => events.length)).to.deep.equal([
      1, 2, 3, 4, 5, 6, 7, 8, 9, 1,
    ])
    expect(subscriber.loads).to.deep.equal(['start'])
  })

  it('applies the changes of one commit in one call, and knows the end of each', async () => {
    const { log, subscriber, follower } = await following()
    const ends = [log.append('create'), log.append('update', 'update'), log.append('delete')]
    expect(follower.applyPushed(log.events.slice(2))).to.equal('applied')
    expect(subscriber.calls).to.deep.equal([log.events.slice(2)])
    expect(ends.map((stamp) => follower.contains(stamp))).to.deep.equal([true, true, true])
    expect(follower.counts()).to.include({ events: 4, transactions: 3 })
  })

  it('combines requests during a read into one more read', async () => {
    const { log, follower } = await following()
    const before = log.reads
    const gate = Promise.withResolvers<void>()
    log.delay = () => gate.promise
    const head = log.append('update')
    for (let i = 0; i < 50; i++) follower.requestPull()
    gate.resolve()
    await follower.waitForPosition(head.position, 1000)
    await eventually(() => expect(log.reads).to.equal(before + 2))
    await systemClock.sleep(20)
    expect(log.reads).to.equal(before + 2)
  })

  it('completes its start although its own slow reads hold notifications back', async () => {
    const { log, follower } = follow()
    log.delay = async () => {
      if (log.reads < 5) follower.pullIfIdle()
    }
    await follower.start()
    expect(log.reads).to.equal(1)
    await until(() => {
      follower.pullIfIdle()
      return log.reads > 1
    })
  })

  it('reads once for a write and its notification', async () => {
    const { log, follower } = await following()
    const before = log.reads
    const { position } = log.append('update')
    follower.requestPull(position, 'notify')
    await follower.waitForPosition(position, 1000, 'write')
    await new Promise((resolve) => setImmediate(resolve))
    expect(log.reads).to.equal(before + 1)
  })

  it('does not read for a position that is applied', async () => {
    const { log, follower } = await following()
    const before = log.reads
    follower.requestPull(1)
    await follower.waitForPosition(1, 1000)
    expect(log.reads).to.equal(before)
  })

  it('reports an unreached position after the limit, with its own position', async () => {
    const { follower } = await following()
    const error = await follower.waitForPosition(9, 10).catch((e) => e)
    expect(codeOf(error)).to.equal('not-reached')
    expect(error.message).to.equal('change 9 was not applied within 10 ms: this node is at change 1')
  })

  it('reloads if a body does not match its digest', async () => {
    const { log, subscriber, follower } = await following()
    const forged = log.append('update')
    log.events[2] = { ...(log.events[2] as (typeof log.events)[0]), body: '{"operation":"delete"}' }
    follower.requestPull()
    await follower.waitForPosition(forged.position, 1000)
    expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    expect(subscriber.positions()).to.deep.equal([])
  })

  it('reloads if a page has a gap', async () => {
    const { log, subscriber, follower } = await following()
    log.append('update')
    log.append('update')
    const { read } = log
    log.read = async (applied) => {
      const page = await read.call(log, applied)
      return page.kind === 'events' ? { ...page, events: page.events.slice(1) } : page
    }
    follower.requestPull()
    await follower.waitForPosition(3, 1000)
    expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    expect(subscriber.positions()).to.deep.equal([])
  })

  it('reloads after a reset event, applies the events before it, and continues', async () => {
    const { log, subscriber, follower } = await following()
    log.append('update')
    log.append('reset')
    log.append('create')
    follower.requestPull()
    await follower.waitForPosition(4, 1000)
    log.append('delete')
    follower.requestPull()
    await follower.waitForPosition(5, 1000)
    expect(subscriber.loads).to.deep.equal(['start', 'reset'])
    expect(subscriber.positions()).to.deep.equal([2, 5])
  })

  it('does not mistake a word in a row for a reset event', async () => {
    const { log, subscriber, follower } = await following()
    log.append(JSON.stringify({ operation: 'update', new: { name: 'reset', operation: 'reset' } }))
    follower.requestPull()
    await follower.waitForPosition(2, 1000)
    expect(subscriber.loads).to.deep.equal(['start'])
  })

  for (const reason of ['pruned', 'too-big'] as const) {
    it(`reloads if the log cannot return the next events: ${reason}`, async () => {
      const { log, subscriber, follower } = await following()
      log.append('update')
      const { read } = log
      log.read = async () => {
        log.read = read
        return { kind: 'jump', reason }
      }
      follower.requestPull()
      await follower.waitForPosition(2, 1000)
      expect(subscriber.loads).to.deep.equal(['start', reason])
      expect(follower.counts().loads).to.deep.equal({ start: 1, [reason]: 1 })
    })
  }

  it('keeps its position until the reload is finished', async () => {
    const { log, subscriber, follower } = await following()
    const before = follower.applied()
    const gate = Promise.withResolvers<void>()
    subscriber.onLoad = () => gate.promise
    log.append('update')
    follower.reset('test')
    await eventually(() => expect(subscriber.loads.length).to.equal(2))
    expect(follower.applied()).to.equal(before)
    gate.resolve()
    await until(() => follower.applied().position === 2)
    expect(subscriber.positions()).to.deep.equal([])
  })

  it('reloads again after a reset during a reload', async () => {
    const { subscriber, follower } = await following()
    subscriber.onLoad = () => {
      subscriber.onLoad = () => {}
      follower.reset('second')
    }
    follower.reset('first')
    await eventually(() => expect(subscriber.loads.length).to.equal(3))
    expect(subscriber.loads).to.deep.equal(['start', 'first', 'second'])
  })

  it('repeats a failed load until it succeeds', async () => {
    const { log, subscriber, follower } = follow()
    let failures = 3
    subscriber.onLoad = () => {
      if (failures-- > 0) throw new DatastoreAway(new Error('refused'))
    }
    await follower.start()
    expect(subscriber.loads).to.deep.equal(['start', 'start', 'start', 'start'])
    expect(follower.applied()).to.deep.equal(log.at(0))
  })

  it('does not retry a load earlier for a notification while the datastore is busy', async () => {
    const [log, clock] = [new MemoryLog(), new ManualClock()]
    const subscriber = new Recorder(log)
    const follower = new Follower({ ...parts, clock, log, subscriber })
    followers.push(follower)
    subscriber.onLoad = () => {
      throw new NoFreeConnection('timed out waiting for a free database connection')
    }
    const started = follower.start()
    for (let i = 0; i < 10; i++) {
      await new Promise(setImmediate)
      follower.requestPull(log.append('update').position, 'notify')
    }
    expect(subscriber.loads).to.have.length(1)
    subscriber.onLoad = () => {}
    clock.advance(1000)
    await started
    expect(subscriber.loads).to.have.length(2)
  })

  it('logs no error for a load that was overtaken by another, but for all other failures', async () => {
    const log = new MemoryLog()
    const subscriber = new Recorder(log)
    const errors: unknown[] = []
    const error: Logger['error'] = (_sentence, fields) => void errors.push(fields?.error)
    const logger: Logger = { ...silentLogger, scope: () => logger, error }
    const follower = new Follower({ ...parts, log, subscriber, logger })
    followers.push(follower)
    const broken = new Error('broken')
    const failures = [new LoadOvertaken(), broken]
    subscriber.onLoad = () => {
      const failure = failures.shift()
      if (failure) throw failure
    }
    await follower.start()
    expect(errors).to.deep.equal([broken])
  })

  it('repeats a failed read until it succeeds, and at once when the datastore returns', async () => {
    const { log, follower } = await following()
    let down = true
    log.delay = () => {
      if (down) throw new DatastoreAway(new Error('refused'))
    }
    const head = log.append('update')
    follower.requestPull()
    await eventually(() => expect(log.reads).to.be.above(4))
    down = false
    follower.checkHead(follower.applied(), head)
    await follower.waitForPosition(2, 1000)
    expect(follower.applied()).to.deep.equal(head)
  })

  describe('whose reads fail', () => {
    const refusal = new DatastoreError('the control plane refuses the call')

    async function failing(error: Error, requireLoadable = async () => {}) {
      const [log, clock] = [new MemoryLog(), new ManualClock()]
      const subscriber = Object.assign(new Recorder(log), { requireLoadable })
      const follower = new Follower({ ...parts, clock, log, subscriber })
      followers.push(follower)
      await follower.start()
      log.read = () => Promise.reject(error)
      follower.requestPull()
      /** Polls the head once a second. */
      const pass = async (seconds: number, beforePoll = () => {}) => {
        for (let second = 0; second < seconds; second++) {
          beforePoll()
          follower.checkHead(follower.applied(), await log.head())
          await new Promise(setImmediate)
          clock.advance(1000)
        }
      }
      return { log, subscriber, follower, pass }
    }

    it('reloads once after a rejected read, and only if it lacks events', async () => {
      const { log, subscriber, follower, pass } = await failing(refusal)
      await pass(10)
      expect(subscriber.loads).to.deep.equal(['start'])
      const head = log.append('delete')
      await pass(60)
      expect(subscriber.loads).to.deep.equal(['start', 'refused'])
      expect(follower.applied()).to.deep.equal(head)
    })

    it('reloads and completes a start from the local copy, although nothing polls the head during it', async () => {
      const [log, clock] = [new MemoryLog(), new ManualClock()]
      const subscriber = new Recorder(log)
      const follower = new Follower({ ...parts, clock, log, subscriber })
      followers.push(follower)
      const [ofCopy, registration] = [log.append('update'), log.append('update')]
      log.read = () => Promise.reject(refusal)
      const started = follower.resume(ofCopy, registration.position)
      for (let second = 0; second < 60; second++) {
        await new Promise(setImmediate)
        clock.advance(1000)
      }
      expect(subscriber.loads).to.deep.equal(['refused'])
      await started
      expect(follower.applied()).to.deep.equal(registration)
    })

    it('reloads less and less often while changes continue', async () => {
      const { log, subscriber, pass } = await failing(refusal)
      await pass(120, () => log.append('update'))
      expect(subscriber.loads.length - 1).to.be.within(4, 5)
    })

    it('reloads as for another history if the log lacks its position', async () => {
      const { log, subscriber, follower, pass } = await failing(refusal)
      log.append('update')
      follower.applyPushed(log.events.slice(1))
      log.cut(1)
      log.append('delete', 'delete')
      await pass(7)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    })

    it('does not reload for a datastore that is unreachable or busy', async () => {
      for (const error of [new DatastoreAway(undefined), new NoFreeConnection('none is free')]) {
        const { log, subscriber, pass } = await failing(error)
        log.append('delete')
        await pass(10)
        expect(subscriber.loads).to.deep.equal(['start'])
      }
    })

    it('begins no reload if a trial read fails, and keeps applying pushes', async () => {
      let trials = 0
      const { log, subscriber, follower, pass } = await failing(refusal, () => Promise.reject(++trials))
      log.append('delete')
      await pass(20)
      expect([subscriber.loads, trials]).to.deep.equal([['start'], 2])
      expect(follower.applyPushed(log.events.slice(1))).to.equal('applied')
    })
  })

  it('reloads if applying throws, since half of the transaction may be cached', async () => {
    const { log, subscriber, follower } = await following()
    const { apply } = subscriber
    subscriber.apply = () => {
      subscriber.apply = apply
      throw new Error('a bug')
    }
    log.append('update')
    follower.requestPull()
    await follower.waitForPosition(2, 1000)
    expect(subscriber.loads).to.deep.equal(['start', 'apply-failed'])
  })

  it('applies nothing after stop, not even the result of a running read', async () => {
    const { log, subscriber, follower } = await following()
    const gate = Promise.withResolvers<void>()
    log.delay = () => gate.promise
    log.append('update')
    follower.requestPull()
    follower.stop()
    gate.resolve()
    await gate.promise
    await new Promise((resolve) => setImmediate(resolve))
    expect(subscriber.positions()).to.deep.equal([])
  })

  describe('with a head read from the primary', () => {
    it('reads the log if the head is ahead', async () => {
      const { log, follower, subscriber } = await following()
      follower.checkHead(follower.applied(), log.append('update'))
      await until(() => follower.applied().position === 2)
      expect(subscriber.loads).to.deep.equal(['start'])
    })

    it('reloads if the head is below a position applied before the read', async () => {
      const { log, follower, subscriber } = await following()
      log.cut(1)
      follower.checkHead(follower.applied(), log.at(0))
      await until(() => follower.applied().position === 0)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    })

    it('reloads if the head has another digest at the same position', async () => {
      const { log, follower, subscriber } = await following()
      log.cut(1)
      follower.checkHead(follower.applied(), log.append('delete'))
      await eventually(() => expect(subscriber.loads.length).to.equal(2))
      await until(() => follower.applied().digest === log.at(1).digest)
    })

    it('recognizes the changes that it has applied, and none of a lost history at the same positions', async () => {
      const { log, follower, subscriber } = await following()
      const lost = log.append('update')
      await follower.waitForPosition(2, 1000)
      expect(follower.contains(lost)).to.equal(true)
      expect(follower.contains({ position: 3, digest: lost.digest })).to.equal(false)
      log.cut(2)
      const other = log.append('delete')
      const loaded = log.append('create')
      follower.checkHead(follower.applied(), other)
      await until(() => follower.applied().position === 3)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
      const held = await Promise.all([lost, other, loaded].map((stamp) => follower.contains(stamp)))
      expect(held).to.deep.equal([false, true, true])
      const next = log.append('update')
      await follower.waitForPosition(4, 1000)
      expect(follower.contains(next)).to.equal(true)
    })

    it('checks the log for skipped positions, which it may have lost', async () => {
      const { log, follower, subscriber } = await following()
      const applied = follower.applied()
      // This node was not notified of the change before the log lost it, and only it.
      const lost = log.append('update')
      log.cut(lost.position)
      const other = log.append('delete')
      log.append('create')
      follower.reset('too-big')
      await until(() => follower.applied().position === 3)
      expect(subscriber.loads).to.deep.equal(['start', 'too-big'])
      const held = await Promise.all([applied, lost, other].map((stamp) => follower.contains(stamp)))
      expect(held).to.deep.equal([true, false, true])
    })

    it('does not vouch for a skipped position while the log is unreachable', async () => {
      const { log, follower } = await following()
      const jumped = log.append('update')
      log.append('update')
      follower.reset('too-big')
      await until(() => follower.applied().position === 3)
      log.delay = () => {
        throw new Error('away')
      }
      expect(await follower.contains(jumped)).to.equal(false)
    })

    it('ignores a head that is lower because it is late', async () => {
      const { log, follower, subscriber } = await following()
      const sentAt = follower.applied()
      const answered = log.at(1)
      log.append('update')
      follower.requestPull()
      await follower.waitForPosition(2, 1000)
      follower.checkHead(sentAt, answered)
      await follower.waitForPosition(2, 1000)
      expect(subscriber.loads).to.deep.equal(['start'])
    })

    it('ignores a head read before it changed histories', async () => {
      const { log, follower, subscriber } = await following()
      log.append('update')
      follower.requestPull()
      await follower.waitForPosition(2, 1000)
      const sentAt = follower.applied()
      log.cut(1)
      follower.reset('other-history')
      await until(() => follower.applied().position === 0)
      follower.checkHead(sentAt, log.at(0))
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    })

    it('expects no position from a head of an earlier history', async () => {
      const { log, follower, subscriber } = await following()
      const sentAt = follower.applied()
      log.append('update')
      log.append('update')
      const answered = log.append('update')
      log.cut(1)
      log.append('delete')
      follower.reset('other-history')
      await until(() => subscriber.loads.length === 2 && follower.applied().digest === log.at(1).digest)
      follower.checkHead(sentAt, answered)
      for (const body of ['create', 'create', 'create']) log.append(body)
      await follower.waitForPosition(4, 1000)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    })

    it('compares the digest of a later head when it applies that position', async () => {
      const { log, follower, subscriber } = await following()
      const gate = Promise.withResolvers<void>()
      const seen = log.append('update')
      log.delay = () => gate.promise
      follower.checkHead(follower.applied(), seen)
      await eventually(() => expect(log.reads).to.be.above(1))
      // The pending read, and all later ones, come from a log that has diverged at the same position.
      log.cut(2)
      log.append('delete')
      follower.requestPull()
      log.delay = () => {}
      const { read } = log
      log.read = async (applied) => {
        log.read = read
        return read.call(log, applied)
      }
      gate.resolve()
      await until(() => follower.applied().digest === log.at(2).digest)
      expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    })
  })

  it('reloads if the log ends before an earlier head', async () => {
    const { log, subscriber, follower } = await following()
    const lost = log.append('update')
    log.delay = () => Promise.reject(new Error('away'))
    follower.checkHead(follower.applied(), lost)
    await eventually(() => expect(log.reads).to.be.above(1))
    log.cut(2)
    log.delay = () => {}
    follower.requestPull()
    await eventually(() => expect(subscriber.loads.length).to.equal(2))
    expect(subscriber.loads).to.deep.equal(['start', 'other-history'])
    expect(follower.applied().position).to.equal(1)
  })

  it('continues if the log ends before a head seen after the read began, or if another node’s log ends', async () => {
    const { log, subscriber, follower } = await following()
    const gate = Promise.withResolvers<void>()
    log.delay = () => gate.promise
    const reads = log.reads
    follower.requestPull()
    await until(() => log.reads > reads)
    const { read } = log
    log.read = async () => ({ kind: 'events', events: [], more: false, path: 'peer' })
    const seen = log.append('update')
    follower.checkHead(follower.applied(), seen)
    gate.resolve()
    await eventually(() => expect(follower.counts().pulls).to.be.at.least(3))
    log.read = read
    log.delay = () => {}
    await follower.waitForPosition(2, 1000)
    expect(subscriber.loads).to.deep.equal(['start'])
  })

  it('waits for the reload if the requested position exists only in the previous history', async () => {
    const { log, subscriber, follower } = await following()
    log.append('update')
    follower.requestPull()
    await follower.waitForPosition(2, 1000)
    log.cut(1)
    const gate = Promise.withResolvers<void>()
    subscriber.onLoad = () => gate.promise
    follower.reset('other-history')
    const error = await follower.waitForPosition(1, 20).catch((e) => e)
    expect(codeOf(error)).to.equal('not-reached')
    log.append('create')
    gate.resolve()
    await follower.waitForPosition(1, 1000)
  })
})
