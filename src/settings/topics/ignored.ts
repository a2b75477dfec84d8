// The Kong 0.8 settings that Troop accepts without effect.
import type { Setting } from '../setting.ts'

export const ignoredSettings = {
  send_anonymous_reports: ignoredKongSetting('Troop does not send usage reports'),
  dns_resolver: ignoredKongSetting("names are resolved by the system's name servers, or by dns.servers"),
  dns_resolvers_available: ignoredKongSetting(
    "names are resolved by the system's name servers, or by dns.servers",
  ),
  cassandra: ignoredKongSetting('the database is Postgres'),
  nginx: ignoredKongSetting('Troop does not use nginx'),
} as const satisfies Record<string, Setting>

function ignoredKongSetting(noEffectReason: string): Extract<Setting, { type: 'ignored' }> {
  return { type: 'ignored', help: 'A legacy Kong 0.8 setting.', noEffectReason }
}
