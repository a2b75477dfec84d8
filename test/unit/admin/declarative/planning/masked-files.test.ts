import { expect } from 'chai'
import type { Entry } from '../../../../../src/admin/declarative/entry.ts'
import { maskEntries, maskStored } from '../../../../../src/admin/declarative/planning/masked-files.ts'
import { mask } from '../../../../../src/model/tables/masks.ts'
import { keyauthCredentials as entity } from '../../../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'

describe('the plan that a read-only token gets', () => {
  it('has the same mask for a stored secret and for any guess, and counts the masked entries', () => {
    const stored = maskStored(
      new Map([[entity.name, entity]]),
      new Map([[entity.name, [{ id: '1', key: 'hush' }]]]),
    )
    const guesses = [{ id: '1', key: 'hush' }, { id: '1', key: 'wrong' }, { id: '2' }]
    const entries = guesses.map((fields) => ({ entity, fields }) as unknown as Entry)
    const masked = { id: '1', key: mask }
    expect(stored.get(entity.name)).to.deep.equal([masked])
    expect(maskEntries(entries)).to.equal(2)
    expect(entries.map(({ fields }) => fields)).to.deep.equal([masked, masked, { id: '2' }])
  })
})
