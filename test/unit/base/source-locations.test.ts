import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'chai'
import { SourceLocations } from '../../../src/base/source-locations.ts'

/**
 * The first line of the bundled file comes from line 3 of the source, from its column 5 on. The second has no
 * source.
 */
const map = { version: 3, sources: ['../src/a.ts'], names: [], mappings: 'AAEI;' }

describe('stack trace locations in a bundle', () => {
  let dir: string
  let url: string
  let places: SourceLocations

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop places (1) '))
    url = pathToFileURL(dir).href
    await mkdir(join(dir, 'dist'))
    for (const path of ['dist/a.js.map', 'plugin.js.map'])
      await writeFile(join(dir, path), JSON.stringify(map))
    places = new SourceLocations(new URL(`${url}/dist/`))
  })
  after(() => rm(dir, { recursive: true }))

  it('are mapped to source locations, in every form of a stack frame', () => {
    const stack = (place: string, commonJs = place) =>
      `Error: x\n    at act (${place})\n    at async ${place}\n    at new A (${commonJs})\n    at ${commonJs}`
    expect(places.inStack(stack(`${url}/dist/a.js:1:1`, `${dir}/dist/a.js:1:1`))).to.equal(
      stack(`${url}/src/a.ts:3:5`),
    )
  })

  it('are mapped even without a column', () => {
    expect(places.of(`${url}/dist/a.js`, 1)).to.equal(`${url}/src/a.ts:3`)
  })

  it('stay unchanged without a map, without a source, and outside the bundle', () => {
    const files = ['dist/b.js:1:1', 'dist/a.js:2:1', 'plugin.js:1:1', 'dist/../plugin.js:1:1']
    const stack = files.map((file) => `    at act (${url}/${file})`).join('\n')
    expect(places.inStack(stack)).to.equal(stack)
  })
})
