import { hash } from 'node:crypto'
import { expect } from 'chai'
import { eventDigest, extendsChain } from '../../../src/event-log/digest.ts'
import type { LogEvent } from '../../../src/event-log/event.ts'
import { MemoryLog } from '../../support/event-log/log.ts'

describe('the digest of an event', () => {
  it('is SHA-256 over the previous digest, the position as 8 bytes and the body', () => {
    // printf '\0\0\0\0\0\0\0\0{}' | sha256sum
    expect(eventDigest('', 0, '{}')).to.equal(
      '9bf2cdb8cad05b1300c3c1eb12770a9a52f8b78a40da41030a83040ad08fb797',
    )
  })

  it('hashes a long body like a short one', () => {
    const body = `"’${'a'.repeat(100_000)}"`
    const digested = Buffer.concat([Buffer.from('ab0000000000000007', 'hex'), Buffer.from(body)])
    expect(eventDigest('ab', 7, body)).to.equal(hash('sha256', digested))
  })

  describe('extendsChain', () => {
    const log = new MemoryLog()
    log.append('create', 'create')
    log.append('update')
    const [, ...events] = log.events
    const change = (index: number, by: Partial<LogEvent>) =>
      events.map((event, i) => (i === index ? { ...event, ...by } : event))

    it('accepts a complete page', () => {
      expect(extendsChain(log.at(0), events)).to.equal(true)
      expect(extendsChain(log.at(2), events.slice(2))).to.equal(true)
      expect(extendsChain(log.at(3), [])).to.equal(true)
    })

    it('rejects missing, changed and reordered events', () => {
      expect(extendsChain(log.at(0), events.slice(1))).to.equal(false)
      expect(extendsChain(log.at(0), [...events].reverse())).to.equal(false)
      expect(extendsChain(log.at(0), change(1, { body: '{}' }))).to.equal(false)
      expect(extendsChain(log.at(0), change(1, { position: 7 }))).to.equal(false)
      expect(extendsChain(log.at(0), change(1, { digest: log.at(1).digest }))).to.equal(false)
    })

    it('rejects a page after another digest', () => {
      expect(extendsChain({ position: 0, digest: log.at(1).digest }, events)).to.equal(false)
    })

    it('rejects a page that starts within a transaction', () => {
      expect(extendsChain(log.at(1), events.slice(1))).to.equal(false)
    })
  })
})
