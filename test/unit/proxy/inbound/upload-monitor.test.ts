import { expect } from 'chai'
import { UploadMonitor } from '../../../../src/proxy/inbound/upload-monitor.ts'

describe('UploadMonitor', () => {
  const rate = { graceMs: 60_000, bytesPerSecond: 500 }

  /** Returns the second in which a request is aborted that transfers these bytes each second. */
  function cutAt(received: number, sent: number, conversationIdleMs?: number): number | undefined {
    const monitor = new UploadMonitor()
    return Array.from({ length: 1000 }, (_, second) => second).find((second) => {
      const bytes = { receivedBytes: received * second, sentBytes: sent * second }
      return monitor.isTooSlow({ isAwaited: true, conversationIdleMs, ...bytes }, second * 1000, rate)
    })
  }

  it('aborts a slow upload, however fast its response is', () => {
    expect([cutAt(250, 0), cutAt(0, 10_000), cutAt(500, 0)]).deep.equal([120, 60, undefined])
  })

  it('keeps a bidirectional stream open while a byte moves in either direction', () => {
    expect([cutAt(1, 0, 60_000), cutAt(0, 1, 60_000)]).deep.equal([undefined, undefined])
  })

  it("closes a silent bidirectional stream after its idle time, but not within an upload's grace period", () => {
    expect([cutAt(0, 0, 300_000), cutAt(0, 0, 5000)]).deep.equal([300, 60])
  })
})
