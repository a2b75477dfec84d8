import { expect } from 'chai'
import { systemClock } from '../../../../../src/base/clock.ts'
import type { JsonObject } from '../../../../../src/base/json.ts'
import { silentLogger } from '../../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { withVaultValues } from '../../../../../src/model/secrets/vault-values.ts'
import { sendRecords } from '../../../../../src/plugins/kit/logging/record-queues.ts'
import { standaloneHost } from '../../../../../src/testing/standalone-host.ts'

describe('sendRecords', () => {
  it('keeps the new secret when a request ends that began with the previous one', async () => {
    const host = standaloneHost({ clock: systemClock, random: systemRandom, logger: silentLogger })
    const tokens: unknown[] = []
    const phases = sendRecords(
      host,
      ({ token }: JsonObject) => ({ token }),
      ({ token }) => ({
        receiver: {},
        concurrency: 1,
        recordsPerSend: 1,
        charsAtOnce: 100,
        send: async () => void tokens.push(token),
        close: () => {},
      }),
    )
    const written = { token: '{vault://fs/token}' }
    const filledWith = (value: string) =>
      withVaultValues(written, { token: { type: 'string', referenceable: true } }, () => value)
    const [former, present] = [filledWith('former'), filledWith('new')]
    for (const config of [present, former]) phases.log?.({} as never, config, {} as never)
    await phases.stop?.()
    expect(tokens).to.deep.equal(['new', 'new'])
  })
})
