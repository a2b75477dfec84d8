import { EventEmitter, once } from 'node:events'
import { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { eventually, inTime, nextEvent, retryUntil, runningNodes, until } from './wait.ts'

describe('the wait helpers of the tests', () => {
  /** Starts a wait with a limit of 10 ms, and resolves with its error. The test keeps its own timeout. */
  function failureOf(context: Mocha.Context, wait: () => Promise<unknown>): Promise<Error> {
    const timeoutMs = context.timeout()
    context.timeout(30)
    const waiting = wait()
    context.timeout(timeoutMs)
    return waiting.then(
      () => expect.fail('the wait has succeeded'),
      (error) => error,
    )
  }

  it('resolve with the first accepted result', async () => {
    let count = 0
    expect(
      await retryUntil(
        async () => ++count,
        (result) => result > 1,
      ),
    ).to.equal(2)
    await eventually(async () => expect(++count).to.be.above(3))
    expect(count).to.equal(4)
  })

  it('fail after a third of the test timeout, and report the condition and the caller', async function () {
    const { message, stack } = await failureOf(this, () => until(() => 'a'.includes('b')))
    expect(message).to.include("Waited 10 ms for () => 'a'.includes('b')\nLast seen: false")
    expect(stack).to.include(message).and.include('wait.test.ts')
  })

  it('report the last result or failed assertion on a timeout', async function () {
    const asked = await failureOf(this, () =>
      retryUntil(
        () => ({ status: 500 + 3 }),
        () => false,
      ),
    )
    expect(asked.message).to.include('Last seen: { status: 503 }')
    const expected = await failureOf(this, () => eventually(() => expect(1).to.equal(2)))
    expect(expected.message).to.include('Last seen: expected 1 to equal 2')
  })

  it('report the last output lines of the running nodes on a timeout', async function () {
    const node = { pid: 7, output: `old\n${'new\n'.repeat(15)}` }
    runningNodes.add(node)
    const { message } = await failureOf(this, () => until(() => false))
    runningNodes.delete(node)
    expect(message).to.include('Node with pid 7:\nnew\n')
  })

  it('time out if the condition hangs', async function () {
    const { message } = await failureOf(this, () => until(() => new Promise(() => {})))
    expect(message).to.include('Last seen: no result\nThe latest check has not returned.')
  })

  it('report the missing event and the state of its emitter on a timeout', async function () {
    const { message, stack } = await failureOf(this, () => nextEvent(new Socket().destroy(), 'data'))
    expect(message).to.match(/^Waited 10 ms for the event 'data' of Socket\nLast seen: .*destroyed: true/s)
    expect(stack).to.include('wait.test.ts')
  })

  it('stop checking after the time limit', async function () {
    let checks = 0
    const due = Promise.withResolvers<void>()
    await failureOf(this, () => until(() => ++checks > 1, { pause: () => due.promise }))
    due.resolve()
    await nextTurn()
    expect(checks).to.equal(1)
  })

  it('rethrow unexpected errors instead of retrying', async function () {
    expect(await failureOf(this, () => eventually(() => JSON.parse('{')))).to.be.instanceOf(SyntaxError)
    expect(await failureOf(this, () => until(() => expect.fail('no')))).to.have.property('message', 'no')
  })

  it('do not miss an event that directly follows a check', async () => {
    const events = new EventEmitter()
    let checks = 0
    const waiting = until(() => ++checks > 1, { pause: () => once(events, 'change') })
    expect(events.emit('change')).to.equal(true)
    await waiting
  })

  describe('when the test ends during a wait', () => {
    const due = Promise.withResolvers<void>()
    const steps: string[] = []
    let limited: Promise<string>

    it('neither check again nor settle, except for a wait that only puts a time limit on a promise', () => {
      limited = inTime(
        due.promise.then(() => 'done'),
        'the hook',
      )
      const waits = [
        until(() => steps.push('checked') > 1, { pause: () => due.promise }),
        until(() => due.promise.then(() => expect.fail('the server has stopped'))),
      ]
      for (const wait of waits) void wait.finally(() => steps.push('settled'))
    })

    afterEach(async () => {
      due.resolve()
      expect(await limited).to.equal('done')
      await nextTurn()
      expect(steps).to.deep.equal(['checked'])
    })
  })
})
