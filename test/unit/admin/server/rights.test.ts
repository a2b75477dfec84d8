import { expect } from 'chai'
import { isReader, limitTo, requireRight } from '../../../../src/admin/server/rights.ts'
import { type Right, rightOf } from '../../../../src/reports/users.ts'
import { contextOf } from '../../../support/admin/request-context.ts'

function callerWith(...roles: string[]) {
  const ctx = contextOf('GET /')
  limitTo(ctx, rightOf(roles))
  return ctx
}

describe('the rights of a caller', () => {
  it('are those of its highest role, and none for a role of a later version', () => {
    const shown = (...roles: string[]) => callerWith(...roles).res.getHeader('x-troop-rights')
    expect(shown('read-only', 'admin', 'consumer-admin')).to.equal('admin')
    expect(shown('auditor', 'constructor')).to.equal('none')
    expect(shown('auditor', 'super-admin')).to.equal(undefined)
  })

  it('include secrets for the role admin and above', () => {
    const roles = ['read-only', 'consumer-admin', 'admin', 'super-admin']
    expect(roles.filter((role) => !isReader(callerWith(role)))).to.deep.equal(['admin', 'super-admin'])
  })

  const refusals: readonly (readonly [role: string, needed: Right, reason: string])[] = [
    ['unknown', 'read', 'requires the read-only role'],
    ['read-only', 'consumers', 'This token is read-only'],
    ['read-only', 'users', 'requires the super-admin role'],
    ['consumer-admin', 'admin', 'requires the admin role'],
    ['admin', 'users', 'requires the super-admin role'],
  ]
  for (const [role, needed, reason] of refusals)
    it(`do not include "${needed}" with the role ${role}, and the rejection explains why`, () => {
      expect(() => requireRight(callerWith(role), needed)).to.throw(reason)
    })
})
