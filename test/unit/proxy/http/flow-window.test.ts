import { expect } from 'chai'
import { adjustWindow, streamWindow } from '../../../../src/proxy/http/flow-window.ts'

const mebibyte = 1024 * 1024

describe('flow window', () => {
  it('is 2 MiB, or a share of 128 MiB for twice as many streams, and never below the default of HTTP/2', () => {
    expect([1, 32, 64, 512, 1024, 100_000].map((streams) => streamWindow(streams))).deep.equal([
      2 * mebibyte,
      2 * mebibyte,
      mebibyte,
      128 * 1024,
      65_536,
      65_535,
    ])
  })

  it('is smaller in a worker with little memory', () => {
    expect([1, 64].map((streams) => streamWindow(streams, 32 * mebibyte))).deep.equal([
      mebibyte / 2,
      mebibyte / 4,
    ])
  })

  it('shrinks before streams buffer more than 128 MiB, and grows when there are far fewer', () => {
    const told: (number | undefined)[] = []
    const session = {
      windowBytes: streamWindow(1),
      isAcknowledged: true,
      announceWindow(bytes: number) {
        this.windowBytes = bytes
        told.push(bytes)
      },
    }
    for (const streams of [1, 64, 128, 256, 512, 300]) adjustWindow(session, streams)
    expect(told).deep.equal([mebibyte / 2, mebibyte / 8])
    session.isAcknowledged = false
    adjustWindow(session, 1)
    session.isAcknowledged = true
    adjustWindow(session, 1)
    expect(told.slice(2)).deep.equal([2 * mebibyte])
  })
})
