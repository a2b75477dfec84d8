import { expect } from 'chai'
import { type ObservedNode, Overview } from '../../../../src/cli/dev/overview.ts'
import type { MemberPosition } from '../../../../src/reports/node-reports.ts'

describe('status of a local cluster', () => {
  /** The member list that all running nodes report. */
  let members: MemberPosition[]
  let asked: number[]
  /** The numbers of the nodes that do not respond. */
  let failing: number[]

  beforeEach(() => {
    asked = []
    failing = []
    members = [member('a', 5), member('b', 5)]
  })

  const member = (name: string, applied: number, propagationMs = {}): MemberPosition => {
    const rest = { address: '127.0.0.1:7946', status: 'alive', lag: 0, freshnessMs: 1, silentMs: 1 }
    return { name, applied, propagationMs, ...rest }
  }
  const nodeOf = (number: number, name: string): ObservedNode => ({
    number,
    admin: '',
    proxy: '',
    pid: async () => 100 + number,
    name: async () => name,
    positions: async () => {
      asked.push(number)
      if (failing.includes(number)) throw new Error('no answer')
      return members
    },
  })
  const look = (overview: Overview) => overview.poll(new AbortController().signal)

  it('queries the first node that responds, and the same one next time', async () => {
    const overview = new Overview([nodeOf(1, 'a'), nodeOf(2, 'b')])
    const seen = (await look(overview)).map(({ number, pid, status }) => ({ number, pid, status }))
    expect(seen).to.deep.equal([
      { number: 1, pid: 101, status: 'alive' },
      { number: 2, pid: 102, status: 'alive' },
    ])
    failing = [1]
    await look(overview)
    failing = []
    await look(overview)
    expect(asked).to.deep.equal([1, 1, 2, 2])
    failing = [1, 2]
    const unknown = { pid: 102, status: undefined, applied: null, lag: null }
    expect((await look(overview))[1]).to.deep.include(unknown)
  })

  it('shows the newest change of each node with its delivery path', async () => {
    const overview = new Overview([nodeOf(1, 'a'), nodeOf(2, 'b')])
    const changes = async () =>
      (await look(overview)).map(({ change }) => change && `${change.path} ${change.tookMs}`)
    members = [member('a', 5, { push: 3 }), member('b', 5, {})]
    // Changes from before the first poll are not shown.
    expect(await changes()).to.deep.equal([undefined, undefined])
    members = [member('a', 6, { push: 3, notify: 9 }), member('b', 5)]
    expect(await changes()).to.deep.equal(['notify 9', undefined])
    members = [member('a', 7, { push: 2, notify: 9 }), member('b', 7, { write: 1 })]
    expect(await changes()).to.deep.equal(['push 2', 'write 1'])
    expect(await changes()).to.deep.equal(['push 2', 'write 1'])
  })
})
