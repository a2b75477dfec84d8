import { expect } from 'chai'
import { parseWarnings } from '../../../../src/admin/ui/words/warnings.ts'

describe('warnings of a write', () => {
  it('are split correctly although they contain commas, and their escaped characters are decoded', () => {
    const headers = new Headers([
      ['X-Troop-Warning', 'paths[1]: /\\u00fc matches nothing, since it is not encoded'],
      ['X-Troop-Warning', 'config.redis.port: is not used'],
    ])
    expect(parseWarnings(headers)).to.deep.equal([
      'paths[1]: /ü matches nothing, since it is not encoded',
      'config.redis.port: is not used',
    ])
  })
})
