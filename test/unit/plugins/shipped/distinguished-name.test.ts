import { expect } from 'chai'
import fc from 'fast-check'
import {
  buildDn,
  isAttributeType,
  isDistinguishedName,
} from '../../../../src/plugins/shipped/ldap-auth/distinguished-name.ts'

describe('isName and isAttributeType', () => {
  it('accept names in which each part has a type and a value', () => {
    for (const good of [
      'dc=com',
      'ou=people,dc=example,dc=com',
      ' OU = people ; dc=example, dc=com',
      '2.5.4.11=people+cn=a=b,dc=com',
      'ou="a, b",dc=com',
      'ou=a\\, b\\2c,dc=com',
      'ou=日本,dc=com',
    ])
      expect(isDistinguishedName(good), good).equal(true)
    for (const bad of ['', 'people.ex', 'ou=people,,dc=com', 'dc=com,', 'o u=x', 'ou="a', 'ou=a\\', '=x'])
      expect(isDistinguishedName(bad), bad).equal(false)
  })

  it('accept types that are one word or an OID', () => {
    for (const good of ['uid', 'sAMAccountName', '2.5.4.3']) expect(isAttributeType(good), good).equal(true)
    for (const bad of ['user name', 'uid=', '', '2.', 'uid,cn'])
      expect(isAttributeType(bad), bad).equal(false)
  })
})

describe('buildDn', () => {
  const value = (text: string) => buildDn('dc=org', 'uid', text).slice('uid='.length, -',dc=org'.length)

  it('escapes special characters as hex', () => {
    expect(value('a,b+c=d')).equal('a\\2cb\\2bc\\3dd')
    expect(value('"<x>;\\')).equal('\\22\\3cx\\3e\\3b\\5c')
    expect(value('a\0b\n')).equal('a\\00b\\0a')
    expect(value(' # ')).equal('\\20#\\20')
    expect(value('#a')).equal('\\23a')
    expect(value('*ž日')).equal('*ž日')
  })

  it('keeps any value within one component @slow', () => {
    fc.assert(
      fc.property(fc.string({ unit: 'binary' }), (text) => {
        const escaped = value(text)
        // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what must not pass
        expect(escaped).not.match(/[\x00-\x1f,+"<>;=]|^[ #]|\\(?![0-9a-f]{2})| $/)
        const read = escaped.replace(/\\([0-9a-f]{2})/g, (_, hex) =>
          String.fromCharCode(Number.parseInt(hex, 16)),
        )
        expect(read).equal(text)
      }),
    )
  })
})
