import { expect } from 'chai'
import { upstreamSettings } from '../../../../src/proxy/balancing/upstream-settings.ts'
import { upstreamRow } from '../../../support/proxy/balanced.ts'

describe('the settings of an upstream', () => {
  it('read a health check limit that SQL has written as a string as a number', () => {
    const settingsWith = (tcp_failures: string | number) => {
      const healthchecks = { passive: { unhealthy: { tcp_failures } } }
      return upstreamSettings(upstreamRow('pool', { healthchecks }), null)
    }
    expect(settingsWith('0')).to.deep.equal(settingsWith(0))
  })
})
