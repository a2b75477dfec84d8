import { expect } from 'chai'
import { parseAdminToken } from '../../../src/base/admin-token.ts'

describe('the text of an admin token', () => {
  it('has a name if a word or an email address precedes the first colon', () => {
    for (const name of ['ci', 'deploy-1.eu', 'a@example.com', "mira.o'neil+ops@mail.example-1.com"])
      expect(parseAdminToken(`${name}:se:cret`)).to.deep.equal({ name, secret: 'se:cret' })
  })

  it('is entirely the secret if it has no name prefix', () => {
    for (const secret of [
      'secret',
      ':secret',
      'ci:',
      'ci/cd:secret',
      'a@host:secret',
      '+a@example.com:x',
      'ci:a\nb',
    ])
      expect(parseAdminToken(secret)).to.deep.equal({ name: undefined, secret })
  })
})
