import { expect } from 'chai'
import { formatDuration } from '../../../../src/base/duration.ts'
import { profileOf, profiles } from '../../../../src/cluster/membership/profile.ts'
import { settings } from '../../../../src/settings/settings.ts'

describe('a failure detection profile', () => {
  it('accepts overrides, and ignores undefined ones', () => {
    const profile = profileOf('wan', { probeIntervalMs: 700, probeTimeoutMs: undefined })
    expect(profile).to.deep.equal({ ...profiles.wan, probeIntervalMs: 700 })
  })

  it('has the values documented in the settings', () => {
    const named = {
      probe_interval: 'probeIntervalMs',
      probe_timeout: 'probeTimeoutMs',
      suspicion_timeout: 'suspicionMs',
      lag_tolerated: 'lagToleratedMs',
      sync_interval: 'syncIntervalMs',
      redial_interval: 'redialMostMs',
    } as const
    for (const [setting, key] of Object.entries(named)) {
      const { defaultText } = settings[`cluster.${setting as keyof typeof named}`]
      const presets = (['local', 'lan', 'wan'] as const).map(
        (name) => `${formatDuration(profiles[name][key])} ${name}`,
      )
      expect(defaultText, setting).to.equal(presets.join(', '))
    }
    const { defaultText } = settings['cluster.indirect_probes']
    for (const { indirectProbes } of Object.values(profiles))
      expect(String(indirectProbes)).to.equal(defaultText)
  })
})
