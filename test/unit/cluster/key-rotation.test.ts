import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { KeyRotation, type KeyRotationDeps } from '../../../src/cluster/key-rotation.ts'
import type { RegistrationState } from '../../../src/cluster/membership/registry.ts'
import { generateKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import type { NodeReply } from '../../../src/reports/node-reports.ts'
import { captureLines } from '../../../src/testing/captured-lines.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the rotation of the cluster key', () => {
  const [own, other] = [generateKey(systemRandom), generateKey(systemRandom)]
  const id = 'cluster'
  let clock: ManualClock
  let rotation: KeyRotation
  let stored: string
  let accepted: string[]
  let sent: unknown[]
  let ask: KeyRotationDeps['queryAll']
  let mayRespond: boolean
  let saves: number
  let renewals: number
  let logged: string[]

  beforeEach(() => {
    clock = new ManualClock()
    stored = own
    sent = []
    mayRespond = false
    saves = 0
    renewals = 0
    logged = []
    // The peer acknowledges everything, but is connected only while the first key is accepted.
    ask = async (_method, params) => {
      sent.push(params)
      return new Map([['peer', accepted.includes(own) ? { value: null } : { error: 'no connection' }]])
    }
    rotation = new KeyRotation({
      registry: {
        credentials: async () => ({ id, secret: stored }),
        async replaceSecret(former, secret) {
          if (stored === former) stored = secret
          return { id, secret: stored }
        },
      },
      transport: {
        rekey({ secret }, former) {
          parseKeys([secret])
          accepted = former ? [secret, former] : [secret]
        },
        async renewConnections() {
          renewals++
        },
      },
      queryAll: (...args) => ask(...args),
      mayRespond: () => mayRespond,
      onChanged: () => saves++,
      clock,
      random: systemRandom,
      logger: captureLines(({ level }) => logged.push(level)),
    })
    rotation.start({ id, secret: own })
  })

  async function find(secret: string, state: RegistrationState = 'held'): Promise<void> {
    stored = secret
    rotation.onHeartbeat({ credentials: { id, secret }, state })
    await setImmediate()
  }

  it('never sends the key itself, and does not confirm a node that is reachable only with the previous key', async () => {
    expect(await rotation.rotate()).to.deep.equal({ confirmed: [], lagging: ['peer'] })
    expect(accepted).to.deep.equal([stored])
    expect(JSON.stringify(sent)).to.not.include(stored)
  })

  /**
   * Rotates the key with peers that reply to a step if `answers` returns true. Returns the steps with their
   * times.
   */
  async function rotateBeside(names: string[], answers: (name: string, method: string) => boolean) {
    const steps: string[] = []
    ask = async (method) => {
      steps.push(`${method} at ${clock.now()}`)
      const replyOf = (name: string): NodeReply =>
        answers(name, method) ? { value: null } : { error: 'lost' }
      return new Map(names.map((name) => [name, replyOf(name)]))
    }
    const rotating = rotation.rotate()
    while (!(await Promise.race([rotating, setImmediate()]))) clock.advance(clock.idleMs)
    return { steps, holders: await rotating }
  }

  it('runs each step once, under the RPC name that released nodes know', async () => {
    mayRespond = true
    expect(await rotateBeside(['b', 'a'], () => true)).to.deep.equal({
      steps: ['key.read at 0', 'key.reconnect at 0', 'ping at 0', 'key.drop at 0'],
      holders: { confirmed: ['a', 'b'], lagging: [] },
    })
  })

  it('repeats a step until each node has acknowledged it once', async () => {
    mayRespond = true
    const isLost = (name: string, method: string) =>
      method === 'key.read' && (name === 'a') === (clock.now() === 0)
    const { steps, holders } = await rotateBeside(['a', 'b'], (name, method) => !isLost(name, method))
    expect(steps.slice(0, 3)).to.deep.equal(['key.read at 0', 'key.read at 250', 'key.reconnect at 250'])
    expect(holders.confirmed).to.deep.equal(['a', 'b'])
  })

  it('waits one heartbeat for an older node that does not support the steps, and confirms it by a ping', async () => {
    mayRespond = true
    const { steps, holders } = await rotateBeside(['old'], (_, method) => method === 'ping')
    expect(steps.slice(-3)).to.deep.equal(['key.reconnect at 11750', 'ping at 11750', 'key.drop at 11750'])
    expect(holders).to.deep.equal({ confirmed: ['old'], lagging: [] })
  })

  it('reports a node that has not dropped the previous key', async () => {
    const { steps, holders } = await rotateBeside(
      ['a', 'b'],
      (name, method) => name === 'a' || method !== 'key.drop',
    )
    expect(steps).to.have.length(4)
    expect(holders).to.deep.equal({ confirmed: ['a'], lagging: ['b'] })
  })

  it('fails if another key has replaced its own meanwhile', async () => {
    ask = async (method) => {
      if (method === 'key.drop') await find(other)
      return new Map()
    }
    expect(await rotation.rotate().catch(codeOf)).to.equal('key-replaced')
  })

  describe('that another node leads', () => {
    const step = async (method: string, secret: string) =>
      rotation.answers[method]?.({ keyId: parseKeys([secret])[0].id })

    it('reads the key from the datastore, reconnects, and only then drops the previous one', async () => {
      stored = other
      await step('key.read', other)
      await step('key.reconnect', other)
      expect([accepted, renewals, saves]).to.deep.equal([[other, own], 1, 1])
      await step('key.drop', other)
      expect([accepted, clock.pending]).to.deep.equal([[other], 0])
    })

    it('confirms no step for a key that the datastore lacks', async () => {
      for (const method of ['key.read', 'key.drop'])
        expect(await step(method, other).catch(codeOf)).to.equal('key-replaced')
    })
  })

  it('saves and logs a new key once, and nothing for a heartbeat without a new key', async () => {
    await find(own, 'gone')
    rotation.onHeartbeat({ credentials: null, state: 'held' })
    expect([stored, accepted, saves, logged]).to.deep.equal([own, [own], 0, []])
    await find(other)
    await find(other)
    expect([saves, logged]).to.deep.equal([1, ['info']])
  })

  it('accepts only the key of the new cluster after the cluster id has changed', async () => {
    const credentials = { id: 'separated', secret: other }
    rotation.onHeartbeat({ credentials, state: 'gone' })
    await setImmediate()
    expect([rotation.credentials, accepted, saves, logged]).to.deep.equal([credentials, [other], 1, ['warn']])
  })

  it('leaves no timer when the node stops', async () => {
    await find(other)
    await find(generateKey(systemRandom))
    rotation.stop()
    expect(clock.pending).to.equal(0)
  })

  it('fails the second of two rotations at once', async () => {
    const [, code] = await Promise.all([rotation.rotate(), rotation.rotate().catch(codeOf)])
    expect(code).to.equal('key-replaced')
    expect(accepted).to.deep.equal([stored])
  })

  it('drops the previous key after 12 s if no node sends that step', async () => {
    await find(other)
    expect(accepted).to.deep.equal([other, own])
    clock.advance(12_000)
    expect(accepted).to.deep.equal([other])
  })

  it('generates a new key if the datastore again has a key that it has retired', async () => {
    await find(other)
    await find(own)
    expect(accepted).to.deep.equal([stored, other]).and.not.include(own)
  })

  for (const state of ['taken', 'gone'] as const)
    it(`generates a new key instead of using that of a restored dump in which its registration is ${state}`, async () => {
      await find(other, state)
      expect(accepted).to.deep.equal([stored, own]).and.not.include(other)
      expect(logged).to.include('warn')
    })

  it('keeps its key if the stored key is malformed, which a rotation repairs', async () => {
    await find('typed by hand')
    expect([accepted, logged]).to.deep.equal([[own], ['warn']])
    await rotation.rotate()
    expect(accepted).to.deep.equal([stored]).and.not.include(own)
  })
})
