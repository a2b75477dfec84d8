import { expect } from 'chai'
import { systemRandom } from '../../../src/base/random.ts'
import { generateKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import {
  checkHello,
  encodeHello,
  type Hello,
  type HelloPolicy,
  hello,
} from '../../../src/cluster/transport/transport.ts'

const self = { name: 'a', life: 5, address: { host: '10.0.0.1', port: 7946 } }
const other = { name: 'b', life: 7, address: { host: '10.0.0.2', port: 7946 } }

describe('the hello message between nodes', () => {
  const judgement: HelloPolicy = { self, cluster: 'here' }
  const verdict = (said: Partial<Hello>, differently: Partial<HelloPolicy> = {}) =>
    checkHello(hello.parse({ ...encodeHello(other, 'here', 1), ...said }), { ...judgement, ...differently })
      ?.reason

  it('is parsed as it was encoded', () => {
    expect(hello.parse(JSON.parse(JSON.stringify(encodeHello(other, 'here', 3))))).to.deep.include({
      ...other,
      cluster: 'here',
      dial: 3,
    })
    const v6 = { ...other, address: { host: 'fd00::1', port: 1 } }
    expect(hello.parse(encodeHello(v6, 'here', 3)).address).to.deep.equal(v6.address)
  })

  it('may have unknown fields, but not miss known ones', () => {
    expect(hello.safeParse({ ...encodeHello(other, 'here', 1), colour: 'red' }).success).to.equal(true)
    for (const lacking of ['protocol', 'cluster', 'name', 'life', 'address', 'dial']) {
      expect(
        hello.safeParse({ ...encodeHello(other, 'here', 1), [lacking]: undefined }).success,
        lacking,
      ).to.equal(false)
    }
    expect(hello.safeParse({ ...encodeHello(other, 'here', 1), address: 'nowhere' }).success).to.equal(false)
  })

  it('is accepted from another node of the same datastore', () => {
    expect(verdict({})).to.equal(undefined)
    expect(verdict({}, { expected: { name: 'b' }, connectedGeneration: 7 })).to.equal(undefined)
    expect(verdict({}, { expected: { name: 'b', life: 6 }, connectedGeneration: 6 })).to.equal(undefined)
  })

  it('is accepted from a node that cannot reach its datastore, or does not identify its Postgres server', () => {
    expect(verdict({}, { instance: 'original' })).to.equal(undefined)
    expect(verdict({ instance: 'original' })).to.equal(undefined)
    expect(verdict({ instance: 'original' }, { instance: 'original' })).to.equal(undefined)
  })

  it('is rejected with a reason if it does not match this node', () => {
    expect(verdict({ cluster: 'elsewhere' })).to.equal('foreign-datastore')
    expect(verdict({ instance: 'copy' }, { instance: 'original' })).to.equal('foreign-datastore')
    expect(verdict({ protocol: { min: 2, max: 9 } })).to.equal('no-common-protocol')
    expect(verdict({}, { self: undefined })).to.equal('not-ready')
    expect(verdict({ name: 'a', life: 5 })).to.equal('self')
    expect(verdict({ name: 'a', life: 6 })).to.equal('name-conflict')
    expect(verdict({}, { expected: { name: 'c' } })).to.equal('unexpected-node')
    expect(verdict({}, { expected: { name: 'b', life: 8 } })).to.equal('fenced-life')
    expect(verdict({}, { connectedGeneration: 8 })).to.equal('fenced-life')
  })

  it('is rejected for an unknown protocol version, whatever else it contains', () => {
    expect(verdict({ protocol: { min: 2, max: 2 }, cluster: 'elsewhere', name: 'a' })).to.equal(
      'no-common-protocol',
    )
  })
})

describe('cluster keys', () => {
  it('have 32 bytes, and can be parsed again', () => {
    const text = generateKey(systemRandom)
    const [key] = parseKeys([text])
    expect(key.secret.toString('base64')).to.equal(text)
    expect(key.secret).to.have.length(32)
    expect(generateKey(systemRandom)).not.to.equal(text)
  })

  it('keep their order, and have ids that identify them on both sides', () => {
    const texts = [generateKey(systemRandom), Buffer.alloc(16, 1).toString('base64')]
    const keys = parseKeys(texts)
    expect(keys.map(({ secret }) => secret.toString('base64'))).to.deep.equal(texts)
    expect(keys[0].id).not.to.equal(keys[1]?.id)
    expect(parseKeys([...texts].reverse())[1]?.id).to.equal(keys[0].id)
  })

  it('are rejected if malformed, without showing them', () => {
    const secret = Buffer.from('a secret of twenty by').toString('base64')
    const refused = (texts: string[], text: RegExp) =>
      expect(() => parseKeys(texts))
        .to.throw(text)
        .that.has.property('code', 'key-invalid')
    refused([], /at least one/)
    refused([generateKey(systemRandom), secret], /^key 2: expected 16 or 32 bytes in base64, got 21$/)
    refused(['not base64!'], /^key 1 is not base64$/)
    refused([''], /got 0/)
  })
})
