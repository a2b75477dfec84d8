import { expect } from 'chai'
import { systemRandom } from '../../../../../src/base/random.ts'
import { sealJson, unsealJson } from '../../../../../src/plugins/kit/auth/sealed-json.ts'

describe('encrypted JSON', () => {
  const key = Buffer.alloc(32, 1)
  const value = { name: 'Zoë' }
  const sealed = sealJson(value, key, 'cookie', systemRandom)

  it('decrypts only with its key and for its purpose', () => {
    expect(unsealJson(sealed, key, 'cookie')).deep.equal(value)
    expect(unsealJson(sealed, key, 'row')).equal(undefined)
    expect(unsealJson(sealed, Buffer.alloc(32, 2), 'cookie')).equal(undefined)
  })

  it('does not decrypt after any byte is changed or its end is cut off', () => {
    const bytes = Buffer.from(sealed, 'base64url')
    for (const [at, byte] of bytes.entries())
      for (const broken of [bytes.subarray(0, at), Buffer.from(bytes).fill(byte ^ 1, at, at + 1)])
        expect(unsealJson(broken.toString('base64url'), key, 'cookie'), `byte ${at}`).equal(undefined)
  })
})
