import { expect } from 'chai'
import { compareCopies } from '../../../../src/cli/cluster/copy-results.ts'
import { type CopyStep, notCompared } from '../../../../src/reports/copy-comparison.ts'

describe('the results of verifying local copies', () => {
  const right = { rows: 10, wrong: {} }
  const wrong = { rows: 10, wrong: { keys: 2 } }

  async function run(...steps: (CopyStep['verdicts'] | Error)[]) {
    const skipped: string[][] = []
    const progress: number[] = []
    const verdictOf = await compareCopies(
      async (request) => {
        const verdicts = steps[skipped.push(request.skipped) - 1] as (typeof steps)[number]
        if (verdicts instanceof Error) throw verdicts
        return {
          rows: 10,
          verdicts,
          ...(skipped.length < steps.length && { next: { entity: 'keys', after: 'a' } }),
        }
      },
      1000,
      (rows) => progress.push(rows),
    )
    return { verdictOf, skipped, progress }
  }

  it('add up over all steps', async () => {
    const { verdictOf, progress } = await run({ a: wrong }, { a: right }, { a: wrong })
    expect([verdictOf('a'), progress]).to.deep.equal([{ rows: 30, wrong: { keys: 4 } }, [10, 20, 30]])
  })

  it('list the tables with differences even after a later error', async () => {
    for (const failure of [{ a: { error: 'silent' } }, new Error('silent')]) {
      const { verdictOf } = await run({ a: wrong }, failure)
      expect(verdictOf('a'))
        .to.have.property('error')
        .that.matches(/silent; .* wrong entities in keys/)
    }
  })

  it('do not count a copy as compared if it has missed a step, but keep its differences', async () => {
    const { verdictOf, skipped } = await run(
      { rebuilt: wrong, silent: right, away: right },
      { rebuilt: notCompared('it is being rebuilt'), silent: { error: 'silent' }, late: right },
      { rebuilt: wrong, late: right, away: right },
    )
    expect(skipped[2]).to.deep.equal(['silent'])
    expect(verdictOf('rebuilt')).to.deep.equal({
      rows: 20,
      wrong: { keys: 4 },
      obstacle: 'it is being rebuilt',
    })
    expect(verdictOf('silent')).to.deep.equal({ error: 'silent' })
    for (const node of ['away', 'late'])
      expect(verdictOf(node)).to.have.property('obstacle').that.includes('joined or left')
  })

  it('are errors if a step fails', async () => {
    expect((await run({ a: right }, new Error('away'))).verdictOf('a')).to.deep.equal({ error: 'away' })
  })
})
