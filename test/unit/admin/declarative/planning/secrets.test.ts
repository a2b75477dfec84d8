import { expect } from 'chai'
import type { Entry } from '../../../../../src/admin/declarative/entry.ts'
import { hashSecrets } from '../../../../../src/admin/declarative/planning/secrets.ts'
import type { Row } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import type { Entity } from '../../../../../src/model/schema.ts'
import { SecretHasher } from '../../../../../src/model/secrets/secret-hasher.ts'

/** A hash is `#salt#secret`. */
const entity: Entity = {
  name: 'logins',
  key: 'name',
  fields: {},
  hashed: {
    name: 'secret',
    isUsed: ({ isClear }) => !isClear,
    isHash: (text) => String(text).startsWith('#'),
    hash: async (text) => `#new#${text}`,
    isSecretOf: async ({ secret }, text, isHash) => !isHash && String(secret).endsWith(text),
  },
}

const stored = [
  { id: '1', name: 'ann', secret: '#old#a' },
  { id: '2', name: 'bob', secret: '#old#b' },
  { id: '3', name: 'eve', secret: 'e', isClear: true },
  { id: '4', name: 'kim', secret: 'foreign' },
]

describe('the hashed secret of an entry in a file', () => {
  const cases: readonly (readonly [
    what: string,
    fields: Row,
    secret: string | null,
    work: number,
    isHashed?: true,
  ])[] = [
    ['is a new hash for a new row', { name: 'new', secret: 'a' }, '#new#a', 1],
    ['is the stored hash if the secret is unchanged', { name: 'ann', secret: 'a' }, '#old#a', 1],
    ['is a new hash if the secret has changed', { name: 'ann', secret: 'b' }, '#new#b', 1],
    [
      'is compared with the row of its id before that of its name',
      { id: '2', name: 'ann', secret: 'b' },
      '#old#b',
      1,
    ],
    ['is a new hash if the row had the secret in clear', { name: 'eve', secret: 'e' }, '#new#e', 1],
    ['stays clear if hashing is off', { name: 'ann', secret: 'a', isClear: true }, 'a', 0],
    ['stays unset', { name: 'ann', secret: null }, null, 0],
    ['costs nothing if it repeats the stored hash', { name: 'ann', secret: '#old#a' }, '#old#a', 0],
    [
      'costs nothing if it repeats a stored hash of another form',
      { name: 'kim', secret: 'foreign' },
      'foreign',
      0,
    ],
    ['is not hashed again for a new row', { name: 'new', secret: '#own#a' }, '#own#a', 0],
    ['is not hashed again for a stored row', { name: 'ann', secret: '#own#b' }, '#own#b', 1],
    ['is not hashed if the file declares its secrets as hashed', { name: 'new', secret: 'a' }, 'a', 0, true],
  ]
  for (const [what, fields, secret, work, isHashed = false] of cases)
    it(what, async () => {
      const entry = { entity, fields, header: { isHashed } } as unknown as Entry
      const counted = await hashSecrets(
        [entry],
        new Map([[entity.name, stored]]),
        new SecretHasher(systemRandom),
      )
      expect([entry.fields, counted]).to.deep.equal([{ ...fields, secret }, work])
    })
})
