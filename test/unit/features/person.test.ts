import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type ClaimRules, personOf } from '../../../src/features/users/person.ts'

const rules: ClaimRules = {
  adminClaim: 'email',
  groupsClaim: ['groups'],
  roles: [
    ['platform', 'admin'],
    ['/shop/leads', 'consumer-admin'],
    ['Kim@example.com', 'super-admin'],
    ['/ops@example.com', 'read-only'],
  ],
}
const ann = { sub: '1', email: 'ann@example.com', email_verified: true, login: 'ann' }
const byLogin = { adminClaim: 'login' }

const decide = (claims: JsonObject, others: Partial<ClaimRules> = {}) =>
  personOf({ ...ann, ...claims }, { ...rules, ...others })

function rolesOf(claims: JsonObject, others?: Partial<ClaimRules>) {
  const person = decide(claims, others)
  return 'roles' in person ? person.roles : []
}

describe('the person behind the claims of a sign-in', () => {
  it("gets each role once, from Kong's groups and from mapped ones", () => {
    const groups = ['default:read-only', '/default:admin', '/platform', '/shop/leads', 'other', 7]
    expect(decide({ groups })).to.deep.equal({
      name: 'ann@example.com',
      subject: '1',
      roles: ['admin', 'consumer-admin', 'read-only'],
    })
  })

  it('gets no role from a subgroup, another letter case, another workspace or a bare role', () => {
    const groups = ['/shop/platform', '/shop/default:admin', '//platform', 'leads', 'Platform', 'shop:admin']
    expect(decide({ groups: [...groups, 'admin', 'default:root', 'constructor'] })).to.deep.equal({
      refusal: 'ann@example.com has no role on this gateway: none of the groups grants one',
    })
  })

  it("gets no role from Kong's groups if only the mapping counts", () => {
    const groups = ['default:super-admin', 'platform']
    expect(rolesOf({ groups }, { onlyMappedRoles: true })).to.deep.equal(['admin'])
  })

  it('gets an explanation if the issuer has put a reference in place of the groups', () => {
    expect(decide({ _claim_names: { groups: 'src1' } }))
      .to.have.property('refusal')
      .that.includes('only a reference')
  })

  it('has a string claim treated as one group, whatever it contains', () => {
    expect(rolesOf({ groups: 'platform' })).to.deep.equal(['admin'])
    expect(rolesOf({ groups: 'friends of platform' })).to.deep.equal([])
  })

  it('has groups looked up by a claim path, and gets an explanation if there are none', () => {
    const byPath = { groupsClaim: ['realm_access', 'roles'] }
    expect(rolesOf({ realm_access: { roles: ['platform'] } }, byPath)).to.deep.equal(['admin'])
    expect(decide({ groups: ['platform'] }, byPath))
      .to.have.property('refusal')
      .that.includes('did not send any groups in the realm_access.roles claim')
  })

  it('gets a hint on how to write a path that has dots, unless a claim has that name', () => {
    const dotted = { groupsClaim: ['realm_access.roles'] }
    expect(decide({ realm_access: { roles: ['platform'] } }, dotted))
      .to.have.property('refusal')
      .that.includes('as the list ["realm_access","roles"]')
    expect(rolesOf({ 'realm_access.roles': ['platform'] }, dotted)).to.deep.equal(['admin'])
  })

  it('gets no hint about dots or references if it would not help', () => {
    const none = 'did not send any groups'
    for (const claims of [{ groups: [] }, { _claim_names: { address: 'src1' } }])
      expect(decide(claims)).to.have.property('refusal').that.includes(none)
    expect(decide({}, { groupsClaim: ['a.b'] }))
      .to.have.property('refusal')
      .that.includes(none)
    expect(decide({ _claim_names: { a: 'src1' } }, { groupsClaim: ['a', 'b'] }))
      .to.have.property('refusal')
      .that.includes('only a reference')
  })

  it('gets an error that shows which claim is missing', () => {
    expect(decide({ email: null }))
      .to.have.property('refusal')
      .that.includes('did not send the email claim')
    expect(decide({ login: null }, byLogin))
      .to.have.property('refusal')
      .that.includes('did not send the login claim')
  })

  it('gets a hint about a setting if the issuer does not report whether an email address is verified', () => {
    expect(personOf({ sub: '1', email: ann.email, groups: ['platform'] }, rules))
      .to.have.property('refusal')
      .that.matches(/does not report.*set admin_claim in admin_gui_auth_conf/)
  })

  it('gets the role of a verified email address in any letter case, and one name', () => {
    for (const email_verified of [true, 'true'])
      expect(decide({ email: 'KIM@Example.com', email_verified })).to.deep.include({
        name: 'kim@example.com',
        roles: ['super-admin'],
      })
    expect(rolesOf({ email: '\u212aim@example.com' })).to.deep.equal([])
  })

  it('gets neither a role nor a name from an unverified email address', () => {
    for (const email_verified of [false, 'false', null]) {
      const claims = { email: 'kim@example.com', email_verified, groups: ['platform'] }
      expect(decide(claims)).to.have.property('refusal').that.includes('not verified')
      expect(decide(claims, byLogin)).to.deep.include({ name: 'ann', roles: ['admin'] })
    }
  })

  it('is never matched by a group or another claim as an email address, nor by an address as a group', () => {
    expect(rolesOf({ groups: ['Kim@example.com', '/kim@example.com'] })).to.deep.equal([])
    expect(rolesOf({ login: 'kim@example.com' }, byLogin)).to.deep.equal([])
    expect(rolesOf({ email: 'ops@example.com' })).to.deep.equal([])
    expect(rolesOf({ email: 'platform' })).to.deep.equal([])
    expect(rolesOf({ groups: ['ops@example.com'] })).to.deep.equal(['read-only'])
  })

  it('is rejected if the name or subject is missing, too long, or has invisible characters', () => {
    const groups = ['platform']
    const texts = ['', 'a'.repeat(256), 'a\nb', 'a\0', '\x1b[2J', 'a\u202eb', 'a\u3164', '\ud800', 'ann ']
    for (const bad of [...texts, ['ann'], null]) {
      expect(decide({ groups, login: bad }, byLogin))
        .to.have.property('refusal')
        .that.includes('login claim')
      expect(decide({ groups, sub: bad }))
        .to.have.property('refusal')
        .that.includes('sub claim')
    }
    expect(decide({ groups, login: 'Zoë van Dijk' }, byLogin)).to.include({ name: 'Zoë van Dijk' })
  })
})
