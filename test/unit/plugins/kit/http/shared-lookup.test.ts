import { expect } from 'chai'
import { sharedLookup } from '../../../../../src/plugins/kit/http/shared-lookup.ts'

describe('the DNS lookups of plugins', () => {
  it('query the system resolver only once for a name while its result is pending', () => {
    const asked: (() => void)[] = []
    const found: unknown[] = []
    const lookup = sharedLookup((name, _options, done) => asked.push(() => done(null, `address of ${name}`)))
    const find = (name: string) => lookup(name, {}, (_error, address) => found.push(address))
    for (const name of ['a', 'a', 'b']) find(name)
    expect(asked).length(2)
    asked[0]?.()
    expect(found).deep.equal(['address of a', 'address of a'])
    find('a')
    expect(asked).length(3)
  })
})
