// Mocha's reporter in the jobs of a run. It sends the runner a line of JSON for each test, and prints only
// the failures.
import { writeSync } from 'node:fs'
import Mocha from 'mocha'

export interface TestResult {
  readonly file: string
  readonly title: string
  readonly state: 'passed' | 'failed' | 'skipped'
  /** Includes the `beforeEach` hooks. */
  readonly wallMs: number
  /** Of mocha's process, without the servers that the test calls. */
  readonly cpuMs: number
}

/** The runner opens this descriptor, since tests print to the standard ones. */
export const resultsDescriptor = 3

const { EVENT_RUN_END, EVENT_TEST_BEGIN, EVENT_TEST_FAIL, EVENT_TEST_PASS, EVENT_TEST_PENDING } =
  Mocha.Runner.constants

export default class JobReporter extends Mocha.reporters.Base {
  #began = usageNow()

  constructor(runner: Mocha.Runner, options: Mocha.MochaOptions) {
    super(runner, options)
    runner.on(EVENT_TEST_BEGIN, () => {
      this.#began = usageNow()
    })
    runner.on(EVENT_TEST_PASS, (test) => this.#send(test, 'passed'))
    runner.on(EVENT_TEST_FAIL, (test) => this.#send(test, 'failed'))
    runner.on(EVENT_TEST_PENDING, (test) => this.#send(test, 'skipped'))
    // Code that calls `process.exit(0)` would otherwise drop the remaining tests, and the job would count as
    // passed.
    const fail = () => {
      process.exitCode ||= 1
    }
    process.once('exit', fail)
    runner.once(EVENT_RUN_END, () => {
      process.off('exit', fail)
      if (this.failures.length > 0) Mocha.reporters.Base.list(this.failures)
    })
  }

  #send(test: Mocha.Test, state: TestResult['state']): void {
    const began = this.#began
    this.#began = usageNow()
    const result: TestResult = {
      file: test.file ?? '',
      title: test.fullTitle(),
      state,
      wallMs: Math.round(this.#began.wallMs - began.wallMs),
      cpuMs: Math.round(this.#began.cpuMs - began.cpuMs),
    }
    writeSync(resultsDescriptor, `${JSON.stringify(result)}\n`)
  }
}

function usageNow() {
  const { user, system } = process.cpuUsage()
  return { wallMs: performance.now(), cpuMs: (user + system) / 1000 }
}
