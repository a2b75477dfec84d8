import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import { headStartMs, WriteSequencer, type WriteTicket } from '../../../../src/node/agent/write-sequencer.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe("the ordering of a node's writes to the same row", () => {
  let clock: ManualClock
  let turns: WriteSequencer
  let steps: string[]

  beforeEach(() => {
    clock = new ManualClock()
    turns = new WriteSequencer(clock)
    steps = []
  })

  /** Begins a write that lasts until `finish`. */
  function begin(name: string, ...subjects: string[]) {
    const finished = Promise.withResolvers<void>()
    let turn!: WriteTicket
    void turns.run(subjects, (given) => {
      turn = given
      return finished.promise
    })
    const runAlone = () =>
      turn.enterPool(() => {
        steps.push(`${name} asks`)
        return turn.enterPostgres(() => {
          steps.push(`${name} locks`)
          return finished.promise
        })
      })
    return { turn, runAlone: () => void runAlone(), finish: finished.resolve }
  }

  async function stepsAfter(step: () => unknown): Promise<string> {
    await step()
    await yieldToEventLoop()
    return steps.splice(0).join(', ')
  }

  it('delays a write until the shared commit of an earlier write has locked their common row', async () => {
    const shared = begin('a', 'id', 'name')
    expect(await stepsAfter(begin('b', 'name').runAlone)).to.equal('')
    expect(await stepsAfter(begin('c', 'other').runAlone)).to.equal('c asks, c locks')
    expect(await stepsAfter(shared.turn.release)).to.equal('b asks, b locks')
  })

  it('lets writes queue for connections at once, and gives each a head start for its lock', async () => {
    const [first, ...later] = ['a', 'b', 'c'].map((name) => begin(name, 'id'))
    expect(await stepsAfter(() => later.map((write) => write.runAlone()))).to.equal('')
    expect(await stepsAfter(() => first?.runAlone())).to.equal('a asks, a locks, b asks, c asks')
    expect(await stepsAfter(() => clock.advance(headStartMs))).to.equal('b locks')
    expect(await stepsAfter(() => later[0]?.finish())).to.equal('c locks')
  })

  it('releases the next write if one ends early, and forgets finished writes', async () => {
    const [first, second] = [begin('a', 'id'), begin('b', 'id')]
    second.runAlone()
    expect(await stepsAfter(first.finish)).to.equal('b asks, b locks')
    const third = begin('c', 'id')
    await stepsAfter(() => [second.finish(), third.finish()])
    expect([third.turn.isFirst, begin('d', 'id').turn.isFirst]).to.deep.equal([false, true])
  })
})
