// How basic-auth keeps and checks passwords, without a gateway.

import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import {
  dummyHash,
  hashDigest,
  hashPassword,
  isDigest,
  isHashed,
  isOldPassword,
  isPassword,
} from '../../../../src/model/tables/password-hash.ts'
import type { Writer } from '../../../../src/plugins/api/host.ts'
import { Refusal } from '../../../../src/plugins/api/plugin.ts'
import { basicauthCredentials } from '../../../../src/plugins/shipped/basic-auth/basicauth-credentials.ts'
import { PasswordVerifier } from '../../../../src/plugins/shipped/basic-auth/password-verifier.ts'
import { noWriter } from '../../../../src/testing/standalone-host.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { testCounters } from '../../../support/limits/counters.ts'
import { cheapHash, oldHash } from '../../../support/model/passwords.ts'
import { collect } from '../../../support/proxy/gateway.ts'

describe('password hashes', () => {
  it('differ each time and match only their password', async () => {
    const [one, two] = await Promise.all([
      hashPassword('sésame', systemRandom),
      hashPassword('sésame', systemRandom),
    ])
    expect(one).match(/^\$argon2id\$v=19\$m=19456,t=2,p=1\$[\w+/]{22}\$[\w+/]{43}$/)
    expect(one).not.equal(two)
    expect(await Promise.all([isPassword('sésame', one), isPassword('sesame', one)])).deep.equal([
      true,
      false,
    ])
  })

  it('equal those of the reference implementation of argon2', async () => {
    const stored = '$argon2id$v=19$m=256,t=2,p=1$c29tZXNhbHQ$nf65EOgLrQMR/uIPnA4rEsF5h7TKyQwu9U1bMCHGi/4'
    expect(await isPassword('password', stored)).equal(true)
    expect(await isPassword('differentpassword', stored)).equal(false)
  })

  it('match nothing if they are truncated or exceed the allowed cost', () => {
    const good = cheapHash('x')
    expect(isHashed(good)).equal(true)
    const bad = [
      good.replace('m=8,', 'm=7,'),
      good.replace('m=8,', 'm=2000000,'),
      good.replace('t=1,', 't=0,'),
      good.replace('t=1,', 't=101,'),
      good.replace('p=1$', 'p=17$'),
      good.replace('argon2id', 'argon2i'),
      good.replace('v=19', 'v=16'),
      good.slice(0, -30),
      good.replace(/\$[^$]*\$([^$]*)$/, '$c2FsdA$$$1'),
      `x${good}`,
      'clear',
      null,
    ]
    for (const stored of bad) expect(isHashed(stored), String(stored)).equal(false)
  })

  it('in the format of Kong 0.8 are the SHA-1 of password and consumer ID', () => {
    const id = '4c5d0a3e-1111-4111-8111-111111111111'
    const stored = '2ac4ff2136bc8815f28b0e341c685e88383f6111'
    // Computed with sha1sum.
    expect(isOldPassword('sesame', stored, id)).equal(true)
    expect(oldHash('sesame', id)).equal(stored)
    expect(isOldPassword('Sesame', stored, id)).equal(false)
    expect(isOldPassword('sesame', oldHash('sesame', 'another'), id)).equal(false)
    expect(isOldPassword('sesame', stored.toUpperCase(), id)).equal(false)
  })

  it('that wrap a SHA-1 of Kong 0.8 match the original password, but not the SHA-1 itself @slow', async () => {
    const id = '4c5d0a3e-1111-4111-8111-111111111111'
    const digest = oldHash('sesame', id)
    const stored = await hashDigest(digest, systemRandom)
    expect(isHashed(stored)).equal(true)
    expect(await isDigest(digest, stored)).equal(true)
    expect(await isDigest(digest, await hashPassword(digest, systemRandom))).equal(false)
    const passwords = ['sesame', 'Sesame', digest]
    const results = await Promise.all(passwords.map((password) => isPassword(password, stored, id)))
    expect(results).deep.equal([true, false, false])
    expect(await isPassword('sesame', stored, 'another')).equal(false)
  })

  it('include a dummy that matches nothing and looks like any other', async () => {
    const stored = dummyHash(systemRandom)
    expect(stored.replace(/\$[^$]*\$[^$]*$/, '')).equal('$argon2id$v=19$m=19456,t=2,p=1')
    expect(await isPassword('', stored)).equal(false)
  })
})

describe('PasswordVerifier', () => {
  const consumer = '4c5d0a3e-1111-4111-8111-111111111111'
  let passwords: PasswordVerifier
  let clock: ManualClock
  let lines: { sentence: string; fields: LogFields }[]
  let updates: Parameters<Writer['update']>[]
  let fails: boolean

  beforeEach(() => {
    clock = new ManualClock()
    lines = []
    updates = []
    fails = false
    const writer: Writer = {
      ...noWriter,
      async update(...update) {
        updates.push(update)
        if (fails) throw new Error('away')
        return true
      },
    }
    const host = { clock, logger: collect(lines), random: systemRandom, counters: testCounters(), writer }
    passwords = new PasswordVerifier(host, {
      entity: tableOf(basicauthCredentials),
      owner: 'consumer',
      rehash: (password) => hashPassword(password, systemRandom),
    })
  })

  const row = (password: string | null): Row => ({ id: 'row', consumer, username: 'bob', password })

  it('hashes a password once and returns later results synchronously, right or wrong', async () => {
    const credential = row(cheapHash('sesame'))
    for (const [password, isRight] of [
      ['sesame', true],
      ['wrong', false],
    ] as const) {
      const first = passwords.isRight(credential, 'bob', password)
      expect(first).instanceOf(Promise)
      expect(passwords.isRight(credential, 'bob', password), 'asked at once').equal(first)
      expect(await first).equal(isRight)
      expect(passwords.isRight(credential, 'bob', password)).equal(isRight)
    }
  })

  it('checks again after the password of a row changed', async () => {
    expect(await passwords.isRight(row(cheapHash('sesame')), 'bob', 'sesame')).equal(true)
    const other = row(cheapHash('another'))
    expect(await passwords.isRight(other, 'bob', 'sesame')).equal(false)
    expect(await passwords.isRight(other, 'bob', 'another')).equal(true)
    expect(await passwords.isRight(null, 'bob', 'another')).equal(false)
    expect(passwords.isRight(row(cheapHash('sesame')), 'bob', 'sesame')).equal(true)
  })

  it('caches results per user name, even for unknown users', async () => {
    expect(await passwords.isRight(null, 'eve', 'sesame')).equal(false)
    expect(passwords.isRight(null, 'eve', 'sesame')).equal(false)
    expect(passwords.isRight(null, 'bob', 'sesame')).instanceOf(Promise)
  })

  it('accepts no password for a row without a valid hash', async () => {
    for (const stored of [null, 'sesame', '']) {
      expect(await passwords.isRight(row(stored), 'bob', 'sesame'), String(stored)).equal(false)
    }
  })

  it('rejects requests with 503 when too many wait', async () => {
    const credential = row(cheapHash('sesame'))
    const asked = Array.from({ length: 251 }, (_, i) => passwords.isRight(credential, 'bob', `wrong ${i}`))
    const refusal = (() => {
      try {
        return passwords.isRight(credential, 'bob', 'sesame')
      } catch (error) {
        return error
      }
    })()
    expect(refusal).instanceOf(Refusal)
    expect((refusal as Refusal).answer).deep.include({ status: 503, headers: { 'Retry-After': '1' } })
    expect(new Set(await Promise.all(asked))).deep.equal(new Set([false]))
    expect(await passwords.isRight(credential, 'bob', 'sesame')).equal(true)
  })

  describe('with a SHA-1 hash of Kong 0.8', () => {
    it('accepts the password synchronously and replaces the hash if the row is unchanged @slow', async () => {
      const old = oldHash('sesame', consumer)
      expect(passwords.isRight(row(old), 'bob', 'sesame')).equal(true)
      expect(passwords.isRight(row(old), 'bob', 'sesame')).equal(true)
      await passwords.stop()
      expect(updates).length(1)
      const [entity, where, values] = updates[0] as (typeof updates)[number]
      expect([entity.name, where]).deep.equal(['gateway_basicauth_credentials', { id: 'row', password: old }])
      expect(await passwords.isRight(row(String(values.password)), 'bob', 'sesame')).equal(true)
    })

    it('keeps the hash after a wrong password', async () => {
      expect(await passwords.isRight(row(oldHash('sesame', consumer)), 'bob', 'wrong')).equal(false)
      await passwords.stop()
      expect(updates).length(0)
    })

    it('accepts the password if the write fails, and retries after ten seconds @slow', async () => {
      const credential = row(oldHash('sesame', consumer))
      fails = true
      const use = async () => {
        expect(passwords.isRight(credential, 'bob', 'sesame')).equal(true)
        await passwords.stop()
        return updates.length
      }
      expect([await use(), await use()]).deep.equal([1, 1])
      expect(lines.map(({ sentence }) => sentence)).deep.equal(['password hash not upgraded from SHA-1'])
      await clock.advance(10_000)
      expect(await use()).equal(2)
    })
  })
})
