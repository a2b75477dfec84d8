// The workflow for GitHub, as far as it can be checked without GitHub.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import { requireProgram } from '../support/programs/program.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { root } from '../support/sources.ts'
import { imageStages } from './support/dockerfile.ts'

const path = join(root, '.github/workflows/ci.yml')

describe('the workflow for GitHub', () => {
  it('passes actionlint', async function () {
    const actionlint = requireProgram(this, 'actionlint')
    const findings = await runProgram(actionlint, path).catch((error) => `${error}${error.stdout}`)
    expect(findings).to.equal('')
  })

  it('runs both scripts of .ci', () => {
    const { strategy, steps } = parse(readFileSync(path, 'utf8')).jobs.test
    const commands = strategy.matrix.script.map((name: string) =>
      steps.at(-1).run.replace(/\$\{\{ matrix\.script \}\}/, name),
    )
    expect(commands).to.deep.equal(['.ci/run', '.ci/release'])
  })

  it('builds targets that the Dockerfile has', () => {
    const { jobs } = parse(readFileSync(path, 'utf8'))
    expect(imageStages()).to.include.members(jobs.image.strategy.matrix.target)
  })
})
