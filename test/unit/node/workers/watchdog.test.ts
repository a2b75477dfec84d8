import { expect } from 'chai'
import { type Stall, type ThreadSample, Watchdog } from '../../../../src/node/workers/watchdog.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** A thread whose event loop runs ten times a second, or blocks. */
class Thread {
  loops = true
  /** State of a blocked thread. */
  doing: 'runs' | 'queues' | 'sleeps' = 'sleeps'
  tells = true
  #beats = 0
  #times = { ranMs: 0, queuedMs: 0 }

  pass(ms: number): void {
    if (this.loops) this.#beats += ms / 100
    else if (this.doing === 'runs') this.#times = { ...this.#times, ranMs: this.#times.ranMs + ms }
    else if (this.doing === 'queues') this.#times = { ...this.#times, queuedMs: this.#times.queuedMs + ms }
  }

  sample(): ThreadSample {
    return { beats: this.#beats, times: this.tells ? this.#times : undefined }
  }
}

describe('the watchdog of the workers', () => {
  let clock: ManualClock
  let thread: Thread
  let watchdog: Watchdog<Thread>
  let stuck: Stall[]

  beforeEach(() => {
    clock = new ManualClock()
    thread = new Thread()
    stuck = []
    watchdog = new Watchdog({
      clock,
      limitMs: 5000,
      threads: () => [thread],
      onStuck: (_, stood) => stuck.push(stood),
    })
    watchdog.start()
    pass(1000)
  })

  it('suspects a thread from half of the limit on, until it continues', () => {
    thread.loops = false
    pass(2000)
    expect(watchdog.suspects(thread)).equal(false)
    pass(1000)
    expect(watchdog.suspects(thread)).equal(true)
    thread.loops = true
    thread.pass(100)
    expect(watchdog.suspects(thread)).equal(false)
  })

  it('does not suspect a thread that waits for the CPU', () => {
    thread.loops = false
    thread.doing = 'queues'
    pass(4000)
    expect(watchdog.suspects(thread)).equal(false)
  })

  function pass(ms: number): void {
    for (let passed = 0; passed < ms; passed += 100) {
      thread.pass(100)
      clock.advance(100)
    }
  }

  it('reports an endless loop once, after the limit', () => {
    Object.assign(thread, { loops: false, doing: 'runs' })
    pass(4900)
    expect(stuck).to.deep.equal([])
    pass(600)
    expect(stuck.map(({ ran }) => ran)).to.deep.equal([true])
    expect(stuck[0]?.ms).to.be.within(5000, 5500)
    pass(20_000)
    expect(stuck).to.have.length(1)
  })

  it('reports a blocking call as idle', () => {
    Object.assign(thread, { loops: false, doing: 'sleeps' })
    pass(5600)
    expect(stuck.map(({ ran }) => ran)).to.deep.equal([false])
  })

  it('works if the OS reports no CPU time per thread', () => {
    Object.assign(thread, { loops: false, tells: false })
    pass(5600)
    expect(stuck.map(({ ran }) => ran)).to.deep.equal([undefined])
  })

  it('does not blame a thread that gets no CPU time', () => {
    Object.assign(thread, { loops: false, doing: 'queues' })
    pass(60_000)
    expect(stuck).to.deep.equal([])
    thread.doing = 'runs'
    pass(5600)
    expect(stuck).to.have.length(1)
  })

  it('does not blame a thread while the process was stopped or the main thread blocked', () => {
    thread.loops = false
    pass(3000)
    // The timer is an hour late, so all threads seem to have blocked.
    clock.hold(3_600_000)
    pass(500)
    expect(stuck).to.deep.equal([])
    thread.loops = true
    pass(10_000)
    expect(stuck).to.deep.equal([])
  })

  it('reports a thread again after it has continued', () => {
    thread.loops = false
    pass(4000)
    thread.loops = true
    pass(1000)
    thread.loops = false
    pass(4000)
    expect(stuck).to.deep.equal([])
    pass(2000)
    expect(stuck).to.have.length(1)
    thread.loops = true
    pass(1000)
    thread.loops = false
    pass(6000)
    expect(stuck).to.have.length(2)
  })

  it('accepts a new limit while it runs, including no limit', () => {
    thread.loops = false
    watchdog.setLimit(0)
    pass(60_000)
    expect(stuck).to.deep.equal([])
    watchdog.setLimit(1000)
    pass(1500)
    expect(stuck).to.have.length(1)
    watchdog.stop()
  })
})
