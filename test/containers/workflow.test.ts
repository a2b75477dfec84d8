// The workflows for GitHub, as far as they can be checked without GitHub.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { root } from '../support/sources.ts'
import { imageStages } from './support/dockerfile.ts'

const paths = globSync(join(root, '.github/workflows/*.yml'))
const textOf = (name: string) => readFileSync(join(root, `.github/workflows/${name}.yml`), 'utf8')

describe('each workflow for GitHub', () => {
  it('passes actionlint', async function () {
    const actionlint = requireProgram(this, 'actionlint')
    const findings = await runProgram(actionlint, ...paths).catch((error) => `${error}${error.stdout}`)
    expect(findings).to.equal('')
  })

  it('runs each shard of .ci/run and each part of .ci/release once, if it is that of CI', () => {
    const { strategy, steps } = parse(textOf('ci')).jobs.test
    const argumentsOf = (script: string) =>
      strategy.matrix.command.flatMap((command: string) => {
        const [name, ...words] = command.split(' ')
        return name === script ? words : []
      })
    const parts = /^all=\((.*)\)$/m.exec(readFileSync(join(root, '.ci/release'), 'utf8'))?.[1]?.split(' ')
    expect(steps.at(-1).run).to.match(/^\.ci\/\$\{\{ matrix\.command \}\}$/)
    expect(argumentsOf('run').join(' ')).to.equal('--shard 1/3 --shard 2/3 --shard 3/3')
    expect(argumentsOf('release')).to.have.members(parts ?? [])
  })

  it('builds targets that the Dockerfile has', () => {
    for (const name of ['ci', 'release'])
      expect(imageStages()).to.include.members(parse(textOf(name)).jobs.image.strategy.matrix.target)
  })

  it('runs scripts that the package has', () => {
    const { scripts } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
    expect(scripts).to.include.keys(
      paths.flatMap((path) => readFileSync(path, 'utf8').match(/(?<=npm run )\S+/g) ?? []),
    )
  })
})
