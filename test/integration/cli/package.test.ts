// The package as npm builds it from a checkout, for a dependency on git as well as for `npm pack`.
import { execFile } from 'node:child_process'
import { cp, mkdir, mkdtemp, readdir, readFile, realpath, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { withPlainStart } from '../../support/node/plain-start.ts'
import { root, version } from '../../support/sources.ts'

const run = promisify(execFile)

/** Leaves an error unhandled that has frames of Troop and of the plugin. */
const carelessPlugin = `
  import { definePlugin, queryValues } from 'troop'
  Promise.resolve().then(() => queryValues(1, "a"))
  export const plugin = definePlugin({ name: 'careless', phases: {} })`

describe('npm package', () => {
  let dir: string
  let installed: string
  const read = (path: string) => readFile(join(installed, path), 'utf8')

  before(async () => {
    dir = await realpath(await mkdtemp(join(tmpdir(), 'troop-package-')))
    const checkout = join(dir, 'checkout')
    installed = join(dir, 'my project', 'node_modules', 'troop')
    const without = ['.git', 'dist', 'node_modules'].map((name) => join(root, name))
    await cp(root, checkout, { recursive: true, filter: (path) => !without.includes(path) })
    await mkdir(installed, { recursive: true })
    for (const place of [checkout, installed])
      await symlink(join(root, 'node_modules'), join(place, 'node_modules'))

    await run('npm', ['run', 'prepare'], { cwd: checkout })
    await run('npm', ['pack', '--ignore-scripts', '--pack-destination', dir], { cwd: checkout })
    await run('tar', ['xf', join(dir, `troop-${version}.tgz`), '-C', installed, '--strip-components=1'])
    await rm(checkout, { recursive: true })
  })
  after(() => rm(dir, { recursive: true, force: true }))

  it('contains the Admin UI and a program that starts, also if npm builds it from git', async () => {
    const { stdout } = await run(process.execPath, [join(installed, 'dist', 'src', 'bin.js'), 'version'])
    expect(stdout).to.equal(`troop version: ${version}\n`)
    expect(await readdir(join(installed, 'dist', 'page'))).to.include.members(['page.js', 'page.css'])
  })

  it('contains the example plugins that the manual links to, and no declarations of them', async () => {
    expect(await read('docs/examples/badges/badges.ts')).to.include('definePlugin')
    expect(await readdir(join(installed, 'dist'))).to.not.include('docs')
  })

  it('contains no build code, neither in the bundle nor as declarations', async () => {
    const paths = await readdir(join(installed, 'dist'), { recursive: true })
    const maps = await Promise.all(
      paths.filter((path) => path.endsWith('.map')).map((path) => read(`dist/${path}`)),
    )
    const sources: string[] = maps.flatMap((map) => JSON.parse(map).sources)
    expect(sources).to.include('../../src/bin.ts')
    expect([...paths, ...sources].filter((path) => /^(\.\.\/)*src\/build\b/.test(path))).to.deep.equal([])
  })

  it('has the manual, without the pages for contributors', async () => {
    expect(await readdir(join(installed, 'docs')))
      .to.include('guides')
      .and.not.include('internals')
  })

  it('has the manual as a site, whose libraries are not in the program', async () => {
    expect(await read('dist/manual/index.html')).to.include(`Troop ${version}</title>`)
    expect(await read('dist/manual/licenses.txt')).to.include('\nminisearch ')
    expect(await read('dist/LICENSES')).to.not.match(/^(marked|minisearch|highlight\.js) \d/m)
  })

  it('contains no path of the machine that has built it', async () => {
    const paths = await readdir(join(installed, 'dist'), { recursive: true })
    const files = paths.filter((path) => /\.(c?js|map|ts)$/.test(path))
    expect(files).to.include.members(['src/index.d.ts', 'src/testing/testing.d.ts', 'src/bin.js.map'])
    for (const file of files) {
      const text = await read(join('dist', file))
      expect(text.includes(dir) || text.includes(join(root, 'node_modules')), file).to.equal(false)
    }
  })

  it('carries the licences of the packages in its bundle', async () => {
    const licences = await read('dist/LICENSES')
    for (const name of ['kysely', '@oclif/core', 'yaml'])
      expect(licences)
        .to.include(`\n${name} `)
        .and.include((await read(`node_modules/${name}/LICENSE`)).trim())
  })

  it('has one table of media types in its bundle', async () => {
    expect((await read('dist/LICENSES')).match(/^mime-db \d/gm)).to.have.length(1)
  })

  it('offers its exports, with the names of their classes', async () => {
    const script = `
      const [{ Refusal }, testing] = [await import('troop'), await import('troop/testing')]
      console.log(Refusal.name, Object.keys(testing).length > 0)`
    const { stdout } = await run(process.execPath, ['-e', script], { cwd: join(dir, 'my project') })
    expect(stdout).to.equal('Refusal true\n')
  })

  it("runs a node that survives a plugin's error, and logs the source files of the stack", async () => {
    await writeFile(join(dir, 'careless.mjs'), carelessPlugin)
    const datastore = await testDatabase()
    const log = join(dir, 'troop.log')
    const env = { TROOP_CUSTOM_PLUGINS: join(dir, 'careless.mjs'), TROOP_LOG_OUTPUT: log }
    const args = [join(installed, 'dist', 'src', 'bin.js')]
    await withPlainStart({ args, dir, datastore, env }, async () => {}).finally(() => datastore.drop())
    const line = (await readFile(log, 'utf8')).split('\n').find((line) => line.includes('error unhandled'))
    expect(line).to.include(`${pathToFileURL(installed)}/src/plugins/kit/query.ts:`)
  })
})
