import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { expect } from 'chai'
import { requirePostgres } from '../support/programs/debian-postgres.ts'
import { requireProgram } from '../support/programs/program.ts'
import { requirePython } from '../support/programs/python.ts'
import { ScratchRepository } from '../support/scratch-repository.ts'
import { root } from '../support/sources.ts'
import { type Dependency, dependencies } from './dependencies.ts'
import { jobsOf } from './jobs.ts'
import { restrictPrograms } from './program-restriction.ts'
import { dependenciesOf, partNames, programsOf } from './release-parts.ts'
import { ReleaseResults } from './release-results.ts'

const read = (path: string) => readFileSync(join(root, path), 'utf8')

describe('the parts of a release', () => {
  // This finds most gaps in `npm test`. The restriction finds the others when the part runs.
  it('declare the programs that their test files require by name', () => {
    const required = partNames.flatMap((part) =>
      jobsOf(part)
        .flatMap(({ files }) => files)
        .flatMap((file) => requiredBy(read(file)).map((program) => ({ part, file, program }))),
    )
    expect(required.map(({ program }) => program)).to.include.members(['redis-server', 'spin', 'initdb'])
    expect(required.filter(({ part, program }) => !programsOf(part).includes(program))).to.deep.equal([])
  })

  it('use every dependency, and only those that .ci/release can install', () => {
    const used = partNames.flatMap(dependenciesOf)
    for (const [name, dependency] of Object.entries<Dependency>(dependencies)) {
      const { install, modules = [] } = dependency
      expect(used, name).to.include(dependency)
      if (install) expect(read('.ci/release'), name).to.include(`\n${install.split(' ')[0]}() {`)
      for (const module of modules)
        expect(read(`test/clients/programs/${module}/go.mod`)).to.match(/^module /m)
    }
  })

  it('list their dependencies for .ci/release to install, each once, unless they have passed @slow', () => {
    using repository = new ScratchRepository()
    for (const job of jobsOf('paths')) new ReleaseResults(repository.dir).record(job, true)
    const script = `eval "$("$0" test/runner/install-plan.ts "$@")"; printf '%s\\n' "\${packages[*]}" "\${installs[@]}"`
    const words = ['-c', script, process.execPath, 'redis', 'keys', 'outages', 'paths', 'ai']
    const env = { ...process.env, ...repository.env }
    expect(
      execFileSync('bash', words, { cwd: root, env, encoding: 'utf8' }).trim().split('\n'),
    ).to.deep.equal([
      'curl git iproute2 openssl nutcracker redis-server pgbouncer postgresql python3-venv',
      'install_with_conda llama-server "llama.cpp=9222=cpu*" llama-server',
      'install_small_model',
    ])
  })

  it('are listed if an argument of .ci/release is not one of them @slow', () => {
    const args = ['test/runner/install-plan.ts', 'chart', 'main..HEAD']
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd: root, encoding: 'utf8' })
    expect({ status, stdout }).to.deep.equal({ status: 2, stdout: '' })
    expect(stderr).to.match(/^there is no part main\.\.HEAD; the parts are: image /)
  })
})

describe('a test in a part of a release', () => {
  const file = join(root, 'test/system/upgrades/token-budgets.test.ts')

  it('fails if it requires an undeclared program, even one that is installed', function () {
    using _ = restrictPrograms(file)
    expect(() => requireProgram(this, 'sh')).to.throw(/^sh is not a dependency/)
    expect(() => requirePostgres(this)).to.throw(/^initdb is not a dependency/)
    expect(() => requirePython(this, 'grpc')).to.throw(/^python:grpc is not a dependency/)
    expect(requireProgram(this, 'git')).to.match(/\/git$/)
  })

  it('cannot run the programs of other parts from a shell', () => {
    using _ = restrictPrograms(file)
    const { status, stderr } = spawnSync('sh', ['-c', 'psql --version'], { encoding: 'utf8' })
    expect(status).to.equal(127)
    expect(stderr).to.match(/^psql is not a dependency/)
  })

  it('leaves no restriction for the next file', function () {
    const before = { ...process.env }
    const restriction = restrictPrograms(file)
    const [dir = ''] = String(process.env.PATH).split(delimiter)
    restriction[Symbol.dispose]()
    expect({ ...process.env }).to.deep.equal(before)
    expect(existsSync(dir)).to.equal(false)
    expect(requireProgram(this, 'sh')).to.match(/\/sh$/)
  })
})

/** Finds `requireProgram(this, 'a')`, the same in a loop over a list, and `requirePostgres(this)`. */
function requiredBy(code: string): string[] {
  const calls = code.match(/requireProgram\(\w+, '.+?'\)|of \[.+\]\) requireProgram\(/g) ?? []
  const names = calls.flatMap((call) => call.match(/(?<=')[\w.-]+(?=')/g) ?? [])
  return code.includes('requirePostgres(') ? [...names, 'initdb'] : names
}
