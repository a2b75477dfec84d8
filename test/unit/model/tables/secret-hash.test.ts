import { expect } from 'chai'
import { systemRandom } from '../../../../src/base/random.ts'
import { hashSecret, isSecret, isSecretHash } from '../../../../src/model/tables/secret-hash.ts'

describe('hashes of client secrets', () => {
  it('equal those of another implementation', async () => {
    // By Python's hashlib.pbkdf2_hmac, in Kong's format.
    const stored =
      '$pbkdf2-sha512$i=10000,l=32$MDEyMzQ1Njc4OWFiY2RlZg$W2bLNuQ6CtUCuK1luQ9rmqOQ2spIYKxKiNiIa2MkxWU'
    expect(await isSecret('shared', stored)).to.equal(true)
    expect(await isSecret('Shared', stored)).to.equal(false)
  })

  it('differ each time and match only their secret', async () => {
    const [one, two] = [await hashSecret('s', systemRandom), await hashSecret('s', systemRandom)]
    expect(one).to.not.equal(two)
    expect(isSecretHash(one)).to.equal(true)
    expect([await isSecret('s', one), await isSecret('', one), await isSecret(one, one)]).to.deep.equal([
      true,
      false,
      false,
    ])
  })

  it('match nothing if they are malformed or exceed the allowed cost', async () => {
    const good = await hashSecret('s', systemRandom)
    for (const bad of [
      's',
      '',
      good.replace('i=10000', 'i=9999999'),
      good.replace('i=10000', 'i=0'),
      `x${good}`,
    ])
      expect(await isSecret('s', bad), bad).to.equal(false)
  })

  it('may have SHA-256 and a single iteration', async () => {
    // RFC 7914, section 11.
    const hash = Buffer.from('55ac046e56e3089fec1691c22544b605f94185216dde0465e68b9d57c20dacbc', 'hex')
    const stored = `$pbkdf2-sha256$i=1,l=32$c2FsdA$${hash.toString('base64').replace('=', '')}`
    expect(await isSecret('passwd', stored)).to.equal(true)
    for (const other of [`${stored}$`, `$${stored}`, [stored], 'passwd'])
      expect(isSecretHash(other)).to.equal(false)
  })

  it('match nothing if their hash is empty', async () => {
    expect(await isSecret('s', '$pbkdf2-sha256$i=1,l=0$c2FsdA$A')).to.equal(false)
  })
})
