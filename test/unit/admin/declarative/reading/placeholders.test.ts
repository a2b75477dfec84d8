// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are the placeholders under test
// Placeholders in the documents that a configuration file embeds.
import { expect } from 'chai'
import { stringify } from 'yaml'
import { yamlOf } from '../../../../../src/admin/declarative/export/item-yaml.ts'
import { Placeholders } from '../../../../../src/admin/declarative/reading/placeholders.ts'
import { Report } from '../../../../../src/admin/declarative/reading/report.ts'
import { readValues } from '../../../../../src/admin/declarative/reading/values.ts'
import { membersOf } from '../../../../../src/admin/declarative/yaml/source-locations.ts'
import type { JsonObject } from '../../../../../src/base/json.ts'

function read(text: string, fillsAll = false) {
  const report = new Report()
  const placeholders = new Placeholders({ DECK_X: 'filled', X: 'filled', ref: 'main' }, fillsAll)
  const root = readValues({ name: 'kong.yml', bytes: Buffer.from(text) }, placeholders, report)
  const isFilled = [...membersOf(root).values()].some((member) => member.isFilled)
  return { value: root.value, issues: report.issues.map(({ message }) => message), isFilled }
}

const writers: Record<string, (value: JsonObject) => string> = {
  'compact JSON': (value) => JSON.stringify(value),
  'a block': (value) => stringify(value, { defaultStringType: 'BLOCK_LITERAL', defaultKeyType: 'PLAIN' }),
  'single quotes': (value) => stringify(value, { defaultStringType: 'QUOTE_SINGLE' }),
  'double quotes': (value) => stringify(value, { defaultStringType: 'QUOTE_DOUBLE' }),
  'an export': (value) => yamlOf(value),
}

const texts = [
  'Send ${{ secrets.TOKEN }} or ${{ env.TOKEN }}.',
  `Use \${{ hashFiles('a', "b\\c") }} and \${{ format('{0}', 'x') }}.`,
  '{"content": "It costs ${{price}}"}',
  'It opens with ${{\nand closes with }}.',
  'It ends with ${{ x',
  '{"$schema": "x", "$ref": "#/$defs/a", "description": "$filter, ${name} and $constructor"}',
]

describe('placeholders in an embedded document', () => {
  for (const [style, write] of Object.entries(writers))
    it(`keeps the document's own text in ${style}`, () => {
      for (const key of ['api_spec', 'body_schema', 'schema', 'template'])
        for (const text of texts)
          for (const value of [{ [key]: text }, { config: { [key]: text } }])
            for (const fillsAll of [false, true])
              expect(read(write(value), fillsAll)).to.deep.equal({ value, issues: [], isFilled: false })
    })

  it('fills a valid placeholder, as the whole document or among its text', () => {
    for (const [written, api_spec] of [
      ['${{ env "DECK_X" }}', 'filled'],
      ['branch $ref', 'branch main'],
      ['"${{ a }} ${{ ${{ env \\"DECK_X\\" }}"', '${{ a }} ${{ filled'],
      ['|-\n  $ref: ${{ env "DECK_X" | indent 2 }} $X ${X}', '$ref: filled filled filled'],
    ])
      expect(read(`api_spec: ${written}`, true)).to.deep.equal({
        value: { api_spec },
        issues: [],
        isFilled: true,
      })
  })

  it('exports a valid placeholder so that it is read as text', () => {
    const value = { api_spec: 'Write ${{ env "DECK_X" }} or \\${{ env "DECK_UNSET" }}.' }
    expect(read(yamlOf(value))).to.deep.equal({ value, issues: [], isFilled: false })
  })

  it("reports decK's unset variable, and warns about an unset one in capitals", () => {
    expect(read('api_spec: a ${{ env "DECK_UNSET" }} $UNSET', true).issues).to.deep.equal([
      'the environment variable DECK_UNSET is not set',
      '$UNSET stays in the document, because UNSET is not set',
    ])
  })

  it('reports a mistake in any other field, or in place of the whole document', () => {
    for (const [text, issue] of [
      ['key: Bearer ${{ secrets.TOKEN }}', '${{ secrets.TOKEN }} is not a valid placeholder'],
      ["a: {key: ${{ env 'DECK_X' }}}", "${{ env 'DECK_X' }} is not a valid placeholder"],
      ['key: "a ${{ evn \\"DECK_X\\" }}"', '${{ evn "DECK_X" }} is not a valid placeholder'],
      ['key: a $unset', 'the environment variable unset is not set'],
      ['api_spec: ${{ env DECK_X }}', '${{ env DECK_X }} is not a valid placeholder'],
      ['api_spec: a ${{ env DECK_X }}', '${{ env DECK_X }} is not a valid placeholder'],
      ['schema: |\n  $unset\n', 'the environment variable unset is not set'],
      ['schema: $unset', 'the environment variable unset is not set'],
    ] as const)
      expect(read(text, true).issues).to.deep.equal([issue])
  })
})
