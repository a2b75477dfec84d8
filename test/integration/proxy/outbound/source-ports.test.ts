import { expect } from 'chai'
import { xxHash } from '../../../../src/base/xx-hash.ts'
import {
  createSourcePortTable,
  lateReplyMs,
  recentShortages,
  reservationFields,
  SourcePorts,
  type SourcePortTable,
  serviceKeyOf,
  shortageShownMs,
} from '../../../../src/proxy/outbound/source-ports.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const hourMs = 3_600_000

describe('the source ports of UDP sessions, when a busy service has reserved all', () => {
  let clock: ManualClock
  let table: SourcePortTable
  let ports: SourcePorts
  let busyTimeoutMs: number

  beforeEach(async () => {
    clock = new ManualClock()
    table = createSourcePortTable()
    busyTimeoutMs = hourMs
    const timeoutOf = (key: number) => (key === serviceKeyOf('busy') ? busyTimeoutMs : 1000)
    ports = new SourcePorts({ table, clock, bufferBytes: 2 ** 16, timeoutOf })
    const { socket, slot } = await ports.connect({ host: '127.0.0.1', port: 9200 }, 'busy')
    socket.close()
    ports.reserve(slot, clock.monotonic(), hourMs)
    const { count } = reservationFields
    for (let to = 0; to < 2 ** 16 * count; to += count) table.reservations.copyWithin(to, slot, slot + count)
  })

  const canOpen = (port: number, service: string) =>
    ports.connect({ host: '127.0.0.1', port }, service).then(
      ({ socket }) => Boolean(socket.close()),
      () => false,
    )

  it('remain free for every other target', async () => {
    expect(await canOpen(9200, 'busy')).to.equal(false)
    for (let port = 9201; port < 9400; port++) expect(await canOpen(port, 'other'), `${port}`).to.equal(true)
  })

  it("follow that service's current timeout, and not that of another service with the same target", async () => {
    clock.advance(1000 + lateReplyMs)
    expect(await canOpen(9200, 'other')).to.equal(false)
    busyTimeoutMs = 2000
    clock.advance(500)
    expect(await canOpen(9200, 'busy')).to.equal(false)
    clock.advance(500)
    expect([await canOpen(9200, 'busy'), await canOpen(9200, 'other')]).to.deep.equal([true, true])
  })

  it('concern only their own row and the current timeout, if 0.10.0 has stored them', async () => {
    const rowOf = (port: number) => (xxHash(`127.0.0.1:${port}`) >>> 0) % 32
    const { count } = reservationFields
    table.reservations.fill(0, 0, 2 ** 16 * count)
    for (let port = 0; port < 2 ** 16; port++)
      table.reservations.set([clock.monotonic() + hourMs, hourMs, 0], (rowOf(9200) * 2 ** 16 + port) * count)
    for (let port = 9200; port < 9210; port++)
      expect(await canOpen(port, 'busy'), `${port}`).to.equal(rowOf(port) !== rowOf(9200))
    busyTimeoutMs = 2000
    clock.advance(2000)
    expect(await canOpen(9200, 'busy')).to.equal(true)
  })

  it('record the shortage for a minute', async () => {
    await canOpen(9200, 'busy')
    expect([...recentShortages(table, clock.monotonic())]).to.deep.equal([serviceKeyOf('busy')])
    expect(recentShortages(table, clock.monotonic() + shortageShownMs).size).to.equal(0)
  })
})
