import { expect } from 'chai'
import { ServerNames } from '../../../../../src/proxy/routing/plans/server-names.ts'

describe('ServerNames', () => {
  it('finds the exact name, then one with a star for the first or last label, then the star alone', () => {
    const names = new ServerNames()
    const stored = ['a.b.test', '*.b.test', 'a.b.*', '*']
    for (const name of stored) names.insert({ id: name, name })
    const found = stored.map((name) => {
      const match = names.find('A.b.test')
      names.remove(name)
      return [match?.row.name, match?.exactness]
    })
    expect(found).deep.equal([
      ['a.b.test', 2],
      ['*.b.test', 1],
      ['a.b.*', 1],
      ['*', 0],
    ])
    expect(names.find('a.b.test')).equal(undefined)
    names.insert({ id: '1', name: '*.test' })
    expect(names.find('a.b.test')).equal(undefined)
  })

  it('keeps a row if another row is deleted whose name differs only in case', () => {
    const names = new ServerNames()
    names.insert({ id: '1', name: 'A.test' })
    names.insert({ id: '2', name: 'a.test' })
    expect(names.find('a.test')?.row.id).equal('1')
    names.remove('1')
    expect(names.find('a.test')?.row.id).equal('2')
  })

  it('keeps both rows if one transaction exchanges their names', () => {
    const names = new ServerNames()
    names.insert({ id: '1', name: 'a.test' })
    names.insert({ id: '2', name: 'b.test' })
    names.insert({ id: '1', name: 'b.test' })
    names.insert({ id: '2', name: 'a.test' })
    expect(['a.test', 'b.test'].map((name) => names.find(name)?.row.id)).deep.equal(['2', '1'])
  })
})
