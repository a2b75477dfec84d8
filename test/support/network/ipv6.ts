// Some machines and containers have no IPv6.
import { canBind } from '../../../src/base/os/port.ts'

/**
 * Skips the tests of `context` without the address ::1. No package can add it, so TEST_SKIPS does not matter.
 */
export async function requireIpv6(context: Mocha.Context): Promise<void> {
  if (await canBind({ host: '::1', port: 0 })) return
  console.warn('      no IPv6 address ::1 on this machine')
  context.skip()
}
