import { expect } from 'chai'
import { LogThreshold } from '../../../src/base/logs/log-threshold.ts'
import { NodeLevel } from '../../../src/features/log-level/node-level.ts'
import { workerLogger } from '../../../src/node/workers/worker-logger.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

function start() {
  const [clock, threshold] = [new ManualClock(), new LogThreshold('info')]
  const lines: unknown[] = []
  const logger = workerLogger(({ fields }) => lines.push(fields), threshold)
  const level = new NodeLevel('info', { threshold, clock, logger })
  return { clock, level, lines, ofWorker: new LogThreshold(threshold.memory) }
}

describe('the log level of a node', () => {
  it('applies to other threads until the timeout of the last call has passed', () => {
    const { clock, level, ofWorker } = start()
    level.override('debug', 1000)
    level.override('debug', 5000)
    clock.advance(4999)
    expect(ofWorker.admits('debug')).to.equal(true)
    clock.advance(1)
    expect([ofWorker.admits('debug'), ofWorker.admits('info')]).to.deep.equal([false, true])
  })

  it('outlasts a reload, unless the setting has changed', () => {
    const { clock, level } = start()
    level.override('debug', 1000)
    level.followSetting('info')
    expect(level.current).to.equal('debug')
    level.followSetting('warn')
    expect(level.current).to.equal('warn')
    level.override('debug', 1000)
    clock.advance(1000)
    expect(level.current).to.equal('warn')
  })

  it('logs the start and the end of an override, even one that silences the log', () => {
    const { clock, level, lines } = start()
    level.override('crit', 1000)
    clock.advance(1000)
    expect(lines).to.deep.equal([
      { from: 'info', to: 'crit' },
      { from: 'crit', to: 'info' },
    ])
  })
})
