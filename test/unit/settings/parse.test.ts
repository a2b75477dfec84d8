import { expect } from 'chai'
import { nearest } from '../../../src/base/text.ts'
import { parseEnvironment, parseFile } from '../../../src/settings/parse.ts'

describe('parsing a file', () => {
  it('finds a setting by its dotted name and in nested tables', () => {
    const { given } = parseFile('postgres: {host: a}\n"cluster.profile": wan\n', 'f')
    expect(given.map(({ name, origin }) => `${name} ${origin}`)).to.deep.equal([
      'postgres.host f:1',
      'cluster.profile f:2',
    ])
  })

  it('rejects text that is not a map, and repeated keys', () => {
    for (const text of ['- a', 'just text', 'admin_gui_auth_conf: {issuer: a, issuer: b}']) {
      expect(() => parseFile(text, 'f'), text).to.throw('Could not parse configuration at: f')
    }
    expect(parseFile('workers: 1\nworkers: 2', 'f').faults[0]).to.include({ place: 'f:1 and f:2' })
    expect(parseFile('', 'f').given).to.deep.equal([])
  })
})

describe('parsing the environment', () => {
  it('ignores empty and unrelated variables', () => {
    const reading = parseEnvironment({
      HOME: '/x',
      TROOP_WORKERS: '',
      TROOP_CONFIG: 'a.yml',
      XTROOP_WORKERS: '1',
    })
    expect(reading).to.deep.include({ given: [], faults: [], notices: [] })
  })
})

describe('the nearest name', () => {
  it('has the fewest edits, and is undefined if all names are too different', () => {
    expect(nearest('proxy_listen_sll', ['proxy_listen', 'proxy_listen_ssl'])).to.equal('proxy_listen_ssl')
    expect(nearest('completely_different', ['workers', 'database'])).to.equal(undefined)
  })
})
