// The workflows for GitHub, as far as they can be checked without GitHub.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import { partNames } from '../runner/release-parts.ts'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { readSources, root } from '../support/sources.ts'
import { imageStages } from './support/dockerfile.ts'

const paths = globSync(join(root, '.github/workflows/*.yml'))
const textOf = (name: string) => readFileSync(join(root, `.github/workflows/${name}.yml`), 'utf8')

describe('each workflow for GitHub', () => {
  it('passes actionlint', async function () {
    const actionlint = requireProgram(this, 'actionlint')
    const findings = await runProgram(actionlint, ...paths).catch((error) => `${error}${error.stdout}`)
    expect(findings).to.equal('')
  })

  it('runs each shard of .ci/run and each part of .ci/release once, if it is the CI workflow', () => {
    const { strategy, steps } = parse(textOf('ci')).jobs.test
    const argumentsOf = (script: string) =>
      strategy.matrix.command.flatMap((command: string) => {
        const [name, ...words] = command.split(' ')
        return name === script ? words : []
      })
    expect(steps.at(-1).run).to.match(/^\.ci\/\$\{\{ matrix\.command \}\}$/)
    expect(argumentsOf('run').join(' ')).to.equal('--shard 1/3 --shard 2/3 --shard 3/3')
    expect(argumentsOf('release')).to.have.members(partNames)
  })

  it('builds a release only after all tests have passed', () => {
    const { tests, ...others } = parse(textOf('release')).jobs
    expect(tests).to.deep.equal({ uses: './.github/workflows/ci.yml' })
    for (const [name, job] of Object.entries<object>(others))
      expect(job, name).to.have.property('needs').and.not.be.empty
    // Either key would let a job run after a failure.
    expect(textOf('release') + textOf('ci')).to.not.match(/^ {4}if:|continue-on-error/m)
  })

  it('builds targets that the Dockerfile has', () => {
    for (const name of ['ci', 'release'])
      expect(imageStages()).to.include.members(parse(textOf(name)).jobs.image.strategy.matrix.target)
  })

  it('runs scripts that exist', () => {
    const scripts = paths.flatMap((path) => readFileSync(path, 'utf8').match(/\.ci\/\w+/g) ?? [])
    expect(globSync('.ci/*', { cwd: root })).to.include.members(scripts)
  })
})

describe('the SBOM of a release', () => {
  it('lists each package that the sources import at its locked version, and no test tool', async () => {
    const { components } = JSON.parse(await runProgram(join(root, '.ci/sbom')))
    const listed = components.map(({ name, version }: Record<string, string>) => `${name}@${version}`)
    const { packages } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
    const imported = readSources('src', 'commands', 'migrations')
      .filter(({ path }) => !/^src\/build\/(?!manual\/browser)/.test(path))
      .flatMap(({ text }) => text.match(/(?<=^import (?!type ).* from ')(@[\w-]+\/)?[\w-]+(?=['/])/gm) ?? [])
      // A template for new plugins imports Troop itself.
      .filter((name) => name !== 'troop')
    expect(imported).to.include.members(['koa', 'preact', 'minisearch'])
    for (const name of new Set(imported))
      expect(listed).to.include(`${name}@${packages[`node_modules/${name}`].version}`)
    expect(listed.join(' ')).to.not.include('mocha')
  })
})
