import { expect } from 'chai'
import { readStreamStart } from '../../../../src/plugins/shipped/ai-proxy/stream-start.ts'
import { Headers } from '../../../../src/proxy/http/headers.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe("the start of a provider's stream", () => {
  it('is held for 15 seconds of keep-alives, so that the client does not time out', () => {
    const clock = new ManualClock()
    const read = readStreamStart(Headers.read(['Content-Type', 'text/event-stream']), clock)
    const ping = Buffer.from(': ping\n\n')
    clock.advance(14_999)
    expect(read?.(ping)).equal('waiting')
    clock.advance(1)
    expect(read?.(ping)).deep.equal(Buffer.concat([ping, ping]))
  })
})
