import { expect } from 'chai'
import { loggedPath } from '../../../../src/admin/server/logged-path.ts'

describe('the logged path of an Admin API request', () => {
  it('omits a credential key that identifies an item', () => {
    for (const path of [
      '/key-auths/KEY',
      '/Key-Auths//KEY?size=1',
      '/key-auths/KEY/consumer',
      '/key-auths/KEY/consumer/?a=1',
      '/consumers/ann/key-auth/KEY',
      '/oauth2_tokens/KEY',
      '/sessions/KEY',
      '/cache/KEY',
    ])
      for (const key of ['hush', 'a/consumer/hush'])
        expect(loggedPath(path.replace('KEY', key))).to.equal(path.replace('KEY', 'REDACTED'))
  })

  it("omits the caller of a rate limit, which can be a header's value", () => {
    for (const plugin of ['plan', 'cache'])
      for (const caller of ['hush', 'a/hush', 'bob?route=orders&header=hush'])
        expect(loggedPath(`/plugins/${plugin}/usage/${caller}`)).match(/\/REDACTED$/)
    expect(loggedPath('/Plugins/plan/Usage/hush')).to.equal('/Plugins/plan/Usage/REDACTED')
  })

  it('is unchanged if it contains no secret', () => {
    for (const path of ['/key-auths', '/key-auths/?size=1', '/consumers/ann', '/my-cache/a'])
      expect(loggedPath(path)).to.equal(path)
  })
})
