import { expect } from 'chai'
import fc from 'fast-check'
import { parseLibraryYaml } from '../../../../../src/admin/declarative/yaml/library-yaml.ts'
import { LineIndex } from '../../../../../src/admin/declarative/yaml/line-index.ts'
import { parsePlainYaml } from '../../../../../src/admin/declarative/yaml/plain-yaml.ts'
import { itHolds } from '../../../../support/property.ts'

const texts = [
  `---
_format_version: "3.0"  # a comment
services:
- name: it's
  url: http://shop.example.com:80/api#part

  routes:
    - paths: [/shop, "/a b", '/it''s' ]
      headers: { x-tenant: [a, b], "y": 1 }
      tags:
      - ~

  # a comment
  plugins: []
- name: 'second'
  retries: -1
`,
  `certificates:
  - cert: |
      -----BEGIN CERTIFICATE-----
      MIIB1zCCAX2gAwIBAgIUVCDZ
    key: |-
      -----BEGIN
       KEY-----
    snis:
    - name: "\\u00e9.example.com"
`,
  `body: |
  Welcome

  # Closed until Monday

# a comment
last: |
  no line end`,
  `{
  "services": [{"name":"a\\n\\"b\\"", "port":80, "tags":["x","y"], "path":null}, {}],
  "nested": [[], [[1]]]
}
`,
]

const parts = [
  ...'-:,[]{}#&*!|>\'"%@?~ \n\t<b0./\\$',
  '- ',
  ': ',
  ' #',
  '\n  ',
  '\n\n',
  '---',
  '...',
  '""',
  '\u0085',
  '\ufeff',
]
const edit = fc.record({
  at: fc.double({ min: 0, max: 1, noNaN: true }),
  removed: fc.nat(2),
  added: fc.constantFrom('', ...parts),
})

function readByLibrary(text: string): unknown {
  const documents = parseLibraryYaml(text, { name: 'kong.yml', lines: new LineIndex(text) })
  expect(documents).to.have.length(1)
  return treeOf(documents[0])
}

/** Without unset anchors, and without the offsets of empty values, which no message uses. */
function treeOf(root: unknown): unknown {
  return JSON.parse(JSON.stringify(root, (_, node) => (node?.text === '' ? { ...node, offset: 0 } : node)))
}

describe('parsePlainYaml', () => {
  it('reads typical files as the YAML library does', () => {
    for (const text of texts) expect(treeOf(parsePlainYaml(text))).to.deep.equal(readByLibrary(text))
  })

  itHolds('declines input that the YAML library reads differently or rejects', 2000, (numRuns) => {
    const edited = fc.record({
      text: fc.constantFrom(...texts),
      edits: fc.array(edit, { minLength: 1, maxLength: 3 }),
    })
    fc.assert(
      fc.property(edited, ({ text, edits }) => {
        const changed = edits.reduce((whole, { at, removed, added }) => {
          const from = Math.floor(at * whole.length)
          return whole.slice(0, from) + added + whole.slice(from + removed)
        }, text)
        const root = parsePlainYaml(changed)
        if (root) expect(treeOf(root)).to.deep.equal(readByLibrary(changed))
      }),
      { numRuns },
    )
  })
})
