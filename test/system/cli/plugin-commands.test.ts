// Tests the failure cases of `troop plugin create` and `troop plugin test`. dev.test.ts covers the successful
// case.
import { execFile } from 'node:child_process'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { sourceProgram, troopProgram } from '../../support/node/bundle.ts'
import { root } from '../../support/sources.ts'

describe('troop plugin', () => {
  let folder: string
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-plugin-'))
  })
  afterEach(() => rm(folder, { recursive: true, force: true }))

  /** Runs the command with `folder` as the current directory. */
  function run(program: string, words: string[]): Promise<{ code: number; stdout: string }> {
    const env = { ...process.env, NO_COLOR: '1', INIT_CWD: undefined, NODE_TEST_CONTEXT: undefined }
    return new Promise((resolve) => {
      const args = [program, 'plugin', ...words]
      execFile(process.execPath, args, { cwd: folder, env }, (error, stdout) => {
        resolve({ code: Number(error?.code ?? 0), stdout })
      })
    })
  }

  const troop = (...words: string[]) => run(troopProgram, words)
  const inCheckout = (...words: string[]) => run(sourceProgram, words)

  it('checks a Lua plugin, and fails with the line that uses an unsupported name', async () => {
    const schema = 'return { name = "own", fields = { { config = { type = "record", fields = {} } } } }'
    await writeFile(join(folder, 'schema.lua'), schema)
    await writeFile(
      join(folder, 'handler.lua'),
      'return { PRIORITY = 1,\nlog = function() io.popen("a") end }',
    )
    const { code, stdout } = await troop('check')
    expect(stdout).to.match(
      /^handler.lua:2: Troop does not support io.popen.*\n× 1 finding: the plugin loads/,
    )
    expect(code).to.equal(1)
  })

  it('creates a JavaScript plugin in the current directory, which passes its tests', async () => {
    const made = await inCheckout('create', 'my-plugin', '--language', 'js')
    expect(made.code, made.stdout).to.equal(0)
    expect((await readdir(join(folder, 'my-plugin'))).sort()).to.deep.equal([
      'README.md',
      'my-plugin.js',
      'my-plugin.test.js',
      'package.json',
    ])
    expect(made.stdout).to.include(`npm --prefix ${root} run -s troop -- plugin test ${folder}/my-plugin\n`)
    const ran = await inCheckout('test', 'my-plugin')
    expect(ran.stdout).to.match(/pass 3\n/)
    expect(ran.code).to.equal(0)
  })

  it('creates a TypeScript plugin without type errors, whose test uses a route', async () => {
    await inCheckout('create', 'typed')
    expect(await readFile(join(folder, 'typed', 'typed.test.ts'), 'utf8')).to.include('routes: true')
    const tsc = join(root, 'node_modules', '.bin', 'tsc')
    const checked = await promisify(execFile)(tsc, ['-p', join(folder, 'typed')]).catch((error) => error)
    expect(checked.stdout).to.equal('')
    expect(checked).not.to.be.an('error')
  })

  it('warns if a route plugin already has the name, and tests the new plugin on a Kong 0.8 API', async () => {
    const made = await troop('create', 'redirect')
    expect(made.stdout).to.match(/\[WARN\] routes run Troop's own redirect, .*\n +choose another name/)
    expect((await troop('test', 'redirect')).stdout).to.match(/pass 3\n/)
  })

  it('overwrites no files of an existing plugin', async () => {
    await writeFile(join(folder, 'mine'), 'precious')
    const { code, stdout } = await troop('create', 'mine')
    expect(code).to.equal(1)
    expect(stdout).to.match(/mine already.*\n.*a different name or --directory\n$/)
    expect(await readFile(join(folder, 'mine'), 'utf8')).to.equal('precious')
  })

  for (const [name, said] of [
    ['Office Hours', /can only contain lowercase letters, digits and -\n +try office-hours\n$/],
    ['key-auth', /Troop already has a plugin with that name\n +choose a different name/],
    ['../up', /can only contain lowercase letters, digits and -\n +try up\n$/],
  ] as const) {
    it(`rejects the plugin name ${name}, and suggests a valid one`, async () => {
      const { code, stdout } = await troop('create', name)
      expect({ code, made: await readdir(folder) }).to.deep.equal({ code: 1, made: [] })
      expect(stdout).to.match(said)
    })
  }

  it("fails if a plugin's test fails or the path is missing", async () => {
    const text =
      "import { test } from 'node:test'\nimport 'troop'\ntest('no', () => { throw new Error('it is so') })\n"
    await writeFile(join(folder, 'wrong.test.mjs'), text)
    const ran = await troop('test')
    expect(ran.code).to.equal(1)
    expect(ran.stdout)
      .to.match(/fail 1\n/)
      .match(/it is so/)
    expect((await troop('test', 'elsewhere')).code).to.equal(1)
  })
})
