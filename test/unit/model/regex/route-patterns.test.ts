import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { schemaViolation } from '../../../../src/model/errors.ts'
import { GatewayModel } from '../../../../src/model/model.ts'
import type { Entity } from '../../../../src/model/schema.ts'

const model = new GatewayModel({ plugins: [], clock: systemClock, random: systemRandom })

/** Returns the rejection message, or the warnings. */
async function write(input: JsonObject): Promise<string | string[]> {
  const prepared = await model.prepare(model.entities.get('routes') as Entity, { input })
  if (prepared.kind === 'valid') return prepared.warnings.map(({ message }) => message)
  return String(schemaViolation(prepared.faults).body.message)
}

describe('the patterns of a route', () => {
  const refused = {
    '(?:[a-z]{1,255}\\.){1,500}': 'repetitions are limited to 70000',
    'a{2000,1500}': 'invalid repeat count',
    'a{1,2000}+': 'invalid repeat count',
    'a{2000}{2}': 'invalid repeat count',
    '(?x) a': 'Perl syntax',
    '\\p{Letter}': 'invalid character class',
    'a\\Z': 'invalid escape',
    '\\h': 'invalid escape',
    '(?<n>a)(?<n>b)': 'duplicate',
    'a)|(b': 'unexpected )',
    '[a-z&&[^b]]': 'operators',
    '[[a-c][x-z]]': 'nested character classes',
    '\\<a': 'word boundary',
    '\\d{,3}': 'write {0,3}',
    '(?=a)': 'look-around',
  }
  for (const [regex, reason] of Object.entries(refused))
    it(`are rejected with ${regex}, which the router can't run as it is meant`, async () => {
      expect(await write({ paths: [`~/${regex}`] }))
        .to.be.a('string')
        .that.includes(reason)
      expect(await write({ headers: { v: [`~*${regex}`] } }))
        .to.be.a('string')
        .that.includes(reason)
    })

  it('may have brackets and dashes that mean the same in Kong', async () => {
    for (const regex of ['[\\w\\[\\]]+', '[^[]', '[a-z_-]--', '[[:alpha:]-]', '[+--]', 'a++', '\\\\<'])
      expect(await write({ paths: [`~/${regex}`] }), regex).to.deep.equal([])
  })

  it("may have repetition counts up to PCRE's limit", async () => {
    for (const regex of [
      '[^/]{1,2048}$',
      '(?:[a-z]{1,255}\\.){1,5}',
      '(.{0,65535})/(.{1,65535})',
      'a{1001}',
    ]) {
      expect(await write({ paths: [`~/${regex}`] }), regex).to.deep.equal([])
      expect(await write({ headers: { v: [`~*${regex}`] } }), regex).to.deep.equal([])
    }
  })

  it('get an error that mentions PCRE only if PCRE rejects them too', async () => {
    for (const regex of ['(', '[1-', 'a{3,2}', '[z-a]', 'a)'])
      expect(await write({ paths: [`~/${regex}`] }), regex).to.include('(PCRE returned: ')
    for (const regex of ['(?:a{300}){300}', '(?x) a', 'a\\Z', '\\h', '(?>a)', '\\<a', '[a&&b]', 'a?+'])
      expect(await write({ paths: [`~/${regex}`] }), regex).to.include('(Troop cannot run it: ')
  })

  it('get a warning if no path can match them', async () => {
    expect(await write({ paths: ['/search?q', '~/caf%C3%A9', '~/a%2fb', '~/a%2Fb?'] })).to.deep.equal([
      '/search?q never matches: paths do not include ? or #',
      '%C3 never matches because paths are compared after decoding: write the character itself',
      '%2f never matches because paths are compared after decoding: write %2F',
    ])
  })
})
