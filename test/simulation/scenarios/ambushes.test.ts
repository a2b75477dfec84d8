// Scenarios in which a single mechanism is all that prevents a stale response.
import { scenario } from './scenario.ts'

describe('simulated cluster with one remaining safeguard', () => {
  it('stays correct if a worker receives a value and its change in one event loop iteration', () =>
    scenario(3, ({ strike, run }) => {
      strike('busy worker')
      run(1000)
    }))

  it('stays correct if a row was read after two changes, and the first event arrives later @slow', () =>
    scenario(3, ({ strike, run }) => {
      strike('read ahead')
      run(1000)
    }))

  it('stays correct if the datastore fails after a join has purged the cache @slow', () =>
    scenario(3, ({ strike, run }) => {
      strike('outage after a join')
      run(1500)
    }))

  it('finds an unannounced change by heartbeat @slow', () =>
    scenario(3, ({ strike, run }) => {
      strike('deaf')
      run(5000)
    }))

  it('detects a diverged history with the same position by heartbeat @slow', () =>
    scenario(3, ({ strike, run }) => {
      strike('unheard failover', 0.5)
      run(5000)
    }))

  it('finds a takeover of its name by heartbeat, although no member reaches the node @slow', () =>
    scenario(3, ({ strike, run }) => {
      strike('takeover', 0, 0.9, 0.5)
      run(6000)
    }))
})
