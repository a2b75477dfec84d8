import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { codeOf } from '../../../src/base/errors.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { KeyRotation } from '../../../src/cluster/key-rotation.ts'
import type { RegistrationState } from '../../../src/cluster/membership/registry.ts'
import { makeKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('the rotation of the cluster key', () => {
  const [own, other] = [makeKey(systemRandom), makeKey(systemRandom)]
  const id = 'cluster'
  let clock: ManualClock
  let rotation: KeyRotation
  let stored: string
  let accepted: string[]
  let sent: unknown[]

  beforeEach(() => {
    clock = new ManualClock()
    stored = own
    sent = []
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
        renewConnections: async () => {},
      },
      // The peer agrees to everything, but is connected only while the first key is accepted.
      async ask(_method, params) {
        sent.push(params)
        return new Map([['peer', accepted.includes(own) ? { value: null } : { error: 'no connection' }]])
      },
      mayAnswer: () => false,
      onChanged: () => {},
      clock,
      random: systemRandom,
      logger: silentLogger,
    })
    rotation.start({ id, secret: own })
  })

  async function find(secret: string, state: RegistrationState = 'held'): Promise<void> {
    stored = secret
    rotation.onHeartbeat({ credentials: { id, secret }, state })
    await setImmediate()
  }

  it('sends no key, and does not believe a node that answers only with the former one', async () => {
    expect(await rotation.rotate()).to.deep.equal({ confirmed: [], lagging: ['peer'] })
    expect(accepted).to.deep.equal([stored])
    expect(JSON.stringify(sent)).to.not.include(stored)
  })

  it('fails the second of two rotations at once', async () => {
    const [, code] = await Promise.all([rotation.rotate(), rotation.rotate().catch(codeOf)])
    expect(code).to.equal('key-replaced')
    expect(accepted).to.deep.equal([stored])
  })

  it('drops the former key after 12 s if no node says so', async () => {
    await find(other)
    expect(accepted).to.deep.equal([other, own])
    clock.advance(12_000)
    expect(accepted).to.deep.equal([other])
  })

  it('replaces a key that it has retired', async () => {
    await find(other)
    await find(own)
    expect(accepted).to.deep.equal([stored, other]).and.not.include(own)
  })

  it('replaces the key of a dump from before its own registration', async () => {
    await find(other, 'taken')
    expect(accepted).to.deep.equal([stored, own]).and.not.include(other)
  })

  it('keeps its key beside a malformed one, which a rotation repairs', async () => {
    await find('typed by hand')
    expect(accepted).to.deep.equal([own])
    await rotation.rotate()
    expect(accepted).to.deep.equal([stored]).and.not.include(own)
  })
})
