import { expect } from 'chai'
import { equivalences } from './equivalent-mutants.ts'
import { instrument, sampleOf } from './mutant.ts'
import { MutationRun } from './mutation-run.ts'
import { accessScope, sourcesOf, testsOf } from './scope.ts'

describe('the mutants of a file', () => {
  const mutantsOf = async (text: string) => (await instrument([{ path: 'a.ts', text }])).mutants
  const check = "export const mayWrite = (role: string) => role === 'admin'\n"

  it('give their line and the code that they replace', async () => {
    const mutants = await mutantsOf(`// A comment.\n${check}`)
    expect(mutants.map(({ line, original, replacement }) => [line, original, replacement])).to.deep.include([
      2,
      "role === 'admin'",
      "role !== 'admin'",
    ])
  })

  it('include names, but not message texts', async () => {
    const mutants = await mutantsOf("const texts = ['admin', `admin`, 'Access denied', `Access denied`]")
    const strings = mutants.map(({ original }) => original).filter((code) => !code.startsWith('['))
    expect(strings).to.have.members(["'admin'", '`admin`'])
  })

  it('keep their ids when other lines change, and have distinct ids on identical lines', async () => {
    const ids = async (text: string) => (await mutantsOf(text)).map(({ id }) => id)
    expect(await ids(`use(a && b)\n${check}`)).to.include.members(await ids(check))
    const repeated = await ids('use(a && b)\nuse(a && b)')
    expect(new Set(repeated).size).to.equal(repeated.length)
  })

  it('are sampled deterministically from the seed', async () => {
    const mutants = await mutantsOf('use(a && b)\n'.repeat(20))
    const sample = sampleOf(mutants, 1, 10)
    expect(sample).to.have.length(10)
    expect(sampleOf(mutants.toReversed(), 1, 20).slice(0, 10)).to.deep.equal(sample)
    expect(sampleOf(mutants, 2, 10)).to.not.have.members(sample)
  })
})

describe('the scope of mutation testing', () => {
  it('has a file for each of its patterns, and each file in one area', () => {
    const areas = Object.values(accessScope)
    for (const pattern of areas.flatMap(({ sources }) => sources))
      expect(sourcesOf({ sources: [pattern], tests: [] }), pattern).to.not.be.empty
    for (const pattern of areas.flatMap(({ tests }) => tests))
      expect(testsOf({ sources: [], tests: [pattern] }), pattern).to.not.be.empty
    const files = areas.flatMap(sourcesOf)
    expect(new Set(files).size).to.equal(files.length)
  })

  it('still has every mutant that is recorded as equivalent', async () => {
    const { mutants } = await MutationRun.of(accessScope)
    const exists = (file: string, id: string) => mutants.some((one) => one.id === id && one.path === file)
    expect(equivalences.filter(({ file, ids }) => !ids.every((id) => exists(file, id)))).to.deep.equal([])
  })
})

describe('a mutation run', () => {
  const example = { sources: ['../test/mutation/example/role-check'], tests: ['mutation/example/role-check'] }

  it('distinguishes detected mutants from survivors, and runs no test for code that no test reaches', async () => {
    const run = await MutationRun.of({ example })
    const verdicts = await run.test(run.mutants, { jobs: 2 })
    const outcomes = verdicts.map(({ mutant: { original, replacement }, detectedBy, isReached }) => [
      `${original} → ${replacement}`,
      detectedBy ?? (isReached ? 'survived' : 'not reached'),
    ])
    expect(outcomes).to.deep.include.members([
      ["role === 'admin' → false", 'the example of a role check lets an administrator write'],
      ["role === 'admin' → true", 'survived'],
      [`'denied' → ""`, 'not reached'],
    ])
  })

  it('stops at a test file that fails without a mutant', async () => {
    process.env.EXAMPLE_ROLE = 'auditor'
    const run = await MutationRun.of({ example })
    const error = await run.test(run.mutants.slice(0, 1), { jobs: 1 }).catch(String)
    delete process.env.EXAMPLE_ROLE
    expect(error).to.include('role-check.test.ts fails without a mutant').and.include("expected 'denied")
  })
})
