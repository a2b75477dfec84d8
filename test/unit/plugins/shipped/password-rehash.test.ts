import { expect } from 'chai'
import { ConcurrencyLimiter } from '../../../../src/base/concurrency-limiter.ts'
import { WriteFailed } from '../../../../src/node/host/errors.ts'
import type { PluginHost } from '../../../../src/plugins/api/host.ts'
import {
  type LoginTable,
  PasswordRehash,
} from '../../../../src/plugins/shipped/basic-auth/password-rehash.ts'

describe('PasswordRehash', () => {
  /** Returns the number of warnings after two logins that are an hour apart. */
  async function warningsWith(error: Error): Promise<number> {
    let [warnings, nowMs] = [0, 0]
    const host = {
      clock: { monotonic: () => nowMs },
      logger: { warn: () => warnings++ },
      writer: { update: () => Promise.reject(error) },
    } as unknown as PluginHost
    const table = { rehash: async () => 'new' } as unknown as LoginTable
    const rehash = new PasswordRehash(host, new ConcurrencyLimiter(1), table)
    for (nowMs of [0, 3_600_000]) {
      rehash.start({ id: 'one', password: 'old' }, 'sesame')
      await rehash.stop()
    }
    return warnings
  }

  it('tries again after an outage, but never on a data plane', async () => {
    expect(await warningsWith(new WriteFailed('failed', 'datastore-away'))).to.equal(2)
    expect(await warningsWith(new WriteFailed('failed', 'write-refused'))).to.equal(1)
  })
})
