import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { CommandLine, type Ran } from '../../support/cli/command-line.ts'

/** Nothing listens at this address. */
const nowhere = { host: '127.0.0.1', port: 13_999, user: 'troop', password: 'x', database: 'troop' }

describe('troop config validate', () => {
  let line: CommandLine
  let folder: string
  before(async () => {
    line = await CommandLine.on(nowhere)
    folder = await mkdtemp(join(tmpdir(), 'troop-files-'))
  })
  after(async () => {
    await line.remove()
    await rm(folder, { recursive: true, force: true })
  })

  function validate(words: readonly string[], input?: string): Promise<Ran> {
    return line.run(['config', 'validate', ...words], input)
  }

  const good =
    '_format_version: "3.0"\nservices:\n- name: shop\n  host: shop.example.com\n  routes: [{paths: [/a]}, {paths: [/b]}]\n'

  it('counts the entities of a valid file, also from standard input, without a gateway', async () => {
    expect(await validate(['-'], good)).to.deep.equal({
      code: 0,
      stdout: 'stdin is valid: 1 service, 2 routes.\n',
      stderr: '',
    })
  })

  it('does not need the files that plugins read on the nodes', async () => {
    const plugin = '_format_version: "3.0"\nplugins:\n- name: grpc-web\n  config: {proto: /none/here.proto}\n'
    expect((await validate(['-'], plugin)).stdout).to.equal('stdin is valid: 1 plugin.\n')
  })

  it('shows all errors of files and folders, each with its line', async () => {
    await mkdir(join(folder, 'teams', '.git'), { recursive: true })
    await writeFile(join(folder, 'kong.yml'), good.replace('host:', 'hots:'))
    await writeFile(join(folder, 'teams', 'a.yaml'), 'plugins:\n- name: mine\n  service: shop\n')
    await writeFile(join(folder, 'teams', '.git', 'b.yml'), 'not: read')
    const { code, stdout, stderr } = await validate([join(folder, 'kong.yml'), join(folder, 'teams')])
    expect([code, stdout]).to.deep.equal([1, ''])
    expect(
      stderr.replaceAll(`${folder}/`, ''),
    ).to.equal(`kong.yml:3: service shop, host: required field missing
kong.yml:4: service shop, hots: unknown field
  did you mean host?
teams/a.yaml:2: plugin mine: not available on this gateway

× 3 errors in 2 files
`)
  })

  it('accepts the custom plugins that are listed in the settings', async () => {
    const module =
      "export default { name: 'mine', priority: 1, perConsumer: false, config: { size: { type: 'number' } }, entities: [], migrations: {}, open() {} }"
    await writeFile(join(line.dir, 'mine.mjs'), module)
    await line.configure({ custom_plugins: ['./mine.mjs'] })
    const text = '_format_version: "3.0"\nplugins:\n- name: mine\n  config: {size: big}\n'
    const { code, stdout } = await validate(['-', '-c', line.configPath, '--json'], text)
    expect(code).to.equal(1)
    expect(JSON.parse(stdout)).to.deep.include({ valid: false, entities: { plugins: 1 }, warnings: [] })
    expect(JSON.parse(stdout).errors).to.deep.equal([
      {
        code: 'file-invalid',
        message: 'expected a number, got "big"',
        hint: null,
        file: 'stdin',
        line: 4,
        column: 12,
        entity: 'plugin mine',
        field: 'config.size',
      },
    ])
  })

  it("reports a missing file, and a node's settings file that is passed by mistake", async () => {
    const missing = await validate([join(folder, 'no.yml'), '--json'])
    expect(missing.code).to.equal(1)
    expect(JSON.parse(missing.stdout).errors[0].code).to.equal('file-missing')
    const { code, stderr } = await validate([line.configPath])
    expect(code).to.equal(1)
    expect(stderr).to.equal(`× ${line.configPath} contains node settings, not services and routes
  to check them, run: troop check -c ${line.configPath}
`)
  })
})
