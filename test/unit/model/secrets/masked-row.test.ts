import { expect } from 'chai'
import type { Json } from '../../../../src/base/json.ts'
import type { PluginTraits } from '../../../../src/model/plugin-traits.ts'
import type { Entity, Field } from '../../../../src/model/schema.ts'
import { isHiddenField, maskConfig, maskRow } from '../../../../src/model/secrets/masked-row.ts'
import { mask } from '../../../../src/model/tables/masks.ts'

const text = { type: 'string' } as const
const map = { type: 'map', values: text } as const
const login = { type: 'record', fields: { user: text, port: { type: 'integer' } } } as const
const nameless = { [mask]: mask }

type Case = readonly [what: string, field: Field, value: Json, shown?: Json]

/** Masks a configuration whose only field is `a`. */
function itShows(traits: PluginTraits | undefined, isReader: boolean, cases: readonly Case[]): void {
  for (const [what, field, value, shown = value] of cases)
    it(what, () => {
      expect(maskConfig(traits, { a: field }, { a: value }, isReader)).to.deep.equal({ a: shown })
    })
}

describe("a shipped plugin's masked configuration", () => {
  itShows({ plainFields: ['a.host', 'user'] }, true, [
    [
      'shows a listed text only at its own path',
      { type: 'record', fields: { host: text, user: text } },
      { host: 'h', user: 'u' },
      { host: 'h', user: mask },
    ],
    [
      'shows flags, numbers and references',
      { type: 'record', fields: { b: { type: 'boolean' }, n: { type: 'number' }, f: { type: 'foreign' } } },
      { b: true, n: 0.5, f: { id: '1' } },
    ],
    ['shows a list that is declared as public', { type: 'array', elements: text, encrypted: false }, ['x']],
    [
      'shows elements that are declared as public',
      { type: 'array', elements: { ...text, encrypted: false } },
      ['x'],
    ],
    ['shows an unset field as null', login, null],
    ['shows the names of a map', map, { b: 'x' }, { b: mask }],
    [
      'masks the records of a list field by field',
      { type: 'array', elements: login },
      [{ user: 'x', port: 1 }],
      [{ user: mask, port: 1 }],
    ],
    [
      'masks the records of a map field by field',
      { type: 'map', values: login },
      { b: { user: 'x', port: 1 } },
      { b: { user: mask, port: 1 } },
    ],
    ['masks a number that is encrypted', { type: 'integer', encrypted: true }, 1, mask],
    ['masks a number that can come from a vault', { type: 'integer', referenceable: true }, 1, mask],
    ['masks unknown members', login, { constructor: 'x', added: [1] }, { constructor: mask, added: [mask] }],
    ['masks a text in place of a record', login, 'x', mask],
    ["keeps a field's own mask", { ...text, redact: () => 'own' }, 'x', 'own'],
    [
      'masks the login of a URL in a public text',
      { ...text, encrypted: false },
      'http://x@a',
      `http://${mask}@a`,
    ],
  ])
})

describe("a custom plugin's masked configuration", () => {
  describe('for a read-only token', () => {
    const usual = { b: 'x' }
    itShows(undefined, true, [
      ['masks the names of a map', map, usual, nameless],
      ['masks the names of maps in a list', { type: 'array', elements: map }, [usual], [nameless]],
      ['shows a map that has its default', { ...map, default: usual }, usual],
      ['masks an encrypted map even then', { ...map, default: usual, encrypted: true }, usual, nameless],
      [
        'masks a map that can come from a vault even then',
        { ...map, default: usual, referenceable: true },
        usual,
        nameless,
      ],
      ['shows a map that is declared as public', { ...map, encrypted: false }, usual],
    ])
  })

  describe('for a token that can write', () => {
    const secret = { ...text, encrypted: true }
    itShows(undefined, false, [
      ['shows texts', login, { user: 'x' }],
      ['masks the encrypted values of a map', { type: 'map', values: secret }, { b: 'x' }, { b: mask }],
      ['masks the encrypted elements of a list', { type: 'array', elements: secret }, ['x'], [mask]],
    ])
  })
})

describe('a masked row', () => {
  const fields = {
    name: text,
    note: text,
    keys: map,
    pin: { ...text, encrypted: true },
    cert: { ...text, referenceable: true },
  }
  const custom: Entity = { name: 'badges', secrets: ['keys'], fields }
  const shipped: Entity = { ...custom, plainFields: ['cert'] }
  const row = { name: 'a', note: 'b', keys: { c: 'd' }, pin: 'e', cert: 'f', ttl: 1, expires_at: 2, added: 3 }
  const declared = { ...row, keys: { c: mask }, pin: mask, added: mask }

  it('shows the name, the expiry and the listed strings of a shipped entity, to any token', () => {
    for (const isReader of [true, false])
      expect(maskRow(shipped, row, isReader)).to.deep.equal({ ...declared, note: mask })
  })

  it("shows a custom entity's undeclared strings only to a token that can write", () => {
    expect(maskRow(custom, row, false)).to.deep.equal(declared)
    expect(maskRow(custom, row)).to.deep.equal({ ...declared, note: mask, cert: mask, keys: nameless })
  })

  it('treats the config of any entity but a plugin as an ordinary record', () => {
    const entity: Entity = {
      name: 'vaults',
      plainFields: ['config.user'],
      fields: { config: { ...login, fields: { user: text, path: text } } },
    }
    for (const isReader of [true, false])
      expect(maskRow(entity, { config: { user: 'a', path: 'b' } }, isReader)).to.deep.equal({
        config: { user: 'a', path: mask },
      })
  })

  it('reports the fields that a read-only token cannot see', () => {
    const hidden = (entity: Entity) => Object.keys(row).filter((name) => isHiddenField(entity, name))
    expect(hidden(shipped)).to.deep.equal(['note', 'keys', 'pin'])
    expect(hidden(custom)).to.deep.equal(['note', 'keys', 'pin', 'cert'])
  })
})
