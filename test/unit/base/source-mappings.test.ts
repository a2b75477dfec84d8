import { readFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { expect } from 'chai'
import { transformSync } from 'esbuild'
import { findMapping } from '../../../src/base/source-mappings.ts'

describe('the mappings of a source map', () => {
  it('give the same locations as node:module', () => {
    const source = readFileSync(import.meta.filename, 'utf8')
    const { code, map } = transformSync(source, { loader: 'ts', format: 'cjs', sourcemap: true })
    const payload = JSON.parse(map)
    const parsed = new SourceMap(payload)
    for (const [line, text] of code.split('\n').entries()) {
      for (let column = 0; column <= text.length; column++) {
        const entry = parsed.findEntry(line, column)
        const isMapped = 'generatedLine' in entry && entry.generatedLine === line
        const place = isMapped
          ? { source: 0, line: entry.originalLine, column: entry.originalColumn }
          : undefined
        expect(findMapping(payload.mappings, line, column)).to.deep.equal(place)
      }
    }
  })
})
