import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { HealthOverrides } from '../../../src/features/target-health/health-overrides.ts'

describe('the manual health overrides of targets', () => {
  it('are collected for a data plane although one node replies with an invalid list', async () => {
    const mark = { upstream: 'shop', target: 'shop.test:80', isHealthy: false }
    const replies = new Map([
      ['hub', { value: [mark] }],
      ['edge_data-plane_1', { value: [7] }],
    ])
    const cluster = { members: () => [], queryAll: async () => replies }
    expect(await new HealthOverrides({} as never).collect(cluster)).to.deep.equal([mark])
  })

  it('keep a new override that arrived before the older list of another node', async () => {
    const mark = { upstream: 'shop', target: 'shop.test:80' }
    const verdicts: boolean[] = []
    const setHealth = (_target: string, _address: string, isHealthy: boolean) => verdicts.push(isHealthy)
    const marks = new HealthOverrides({ settle: async () => {}, find: () => ({ setHealth }) } as never)
    const [onVerdict] = Object.values(marks.answers) as unknown as [(params: unknown) => unknown]
    await marks.adopt({} as never, systemClock, async () => {
      await onVerdict({ ...mark, isHealthy: true })
      return [{ ...mark, isHealthy: false }]
    })
    expect(verdicts.at(-1)).to.equal(true)
  })
})
