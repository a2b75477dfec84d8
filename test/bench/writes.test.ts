import { expect } from 'chai'
import { notificationsOf, roundTripsOf } from './writes/counts.ts'
import { loadOf } from './writes/loads.ts'
import { parseCalls } from './writes/system-calls.ts'
import { tablesOf } from './writes/tables.ts'

describe('system call counts of the write benchmark', () => {
  const [one, other] = [40001, 40002].map((port) => `7<TCP:[127.0.0.1:${port}->127.0.0.1:5432]>`)
  const ready = String.raw`\x5a\x00\x00\x00\x05\x49`
  const notification = String.raw`\x41\x00\x00\x00\x0b\x00\x00\x00\x41\x41\x00\x00`
  const calls = parseCalls(
    [
      `write(${one}, "begin", 5) = 5`,
      `recvfrom(${one}, 0x7f00, 4096, 0, NULL, NULL) = -1 EAGAIN (Resource temporarily unavailable)`,
      `read(${other}, "${notification}", 65536) = 12`,
      `writev(${one}, [{iov_base="insert", iov_len=6}], 1) = 6`,
      `read(${one}, "${ready}", 65536) = 6`,
      `read(${one}, "${ready}${notification}${notification}", 65536) = 30`,
    ].join('\n'),
  )

  it('counts pipelined SQL statements as one round trip', () => {
    expect(roundTripsOf(calls)).to.equal(1)
  })

  it('counts each Postgres notification among the messages of one socket read', () => {
    expect(notificationsOf(calls)).to.equal(3)
  })
})

describe('result tables of the write benchmark', () => {
  const resultOf = (name: string, seconds: number[]) => ({
    name,
    turns: seconds.map((s) => ({ writes: 2000, wallMs: 1000 * s, cpuMs: [8000, 4000, 2000, 1000] })),
  })
  const print = () =>
    tablesOf([
      { load: loadOf('deck'), results: [resultOf('Troop in old', [20, 40]), resultOf('Troop', [10, 10])] },
    ])

  it('compares the rates round by round, and divides the CPU time by the number of writes', () => {
    expect(print())
      .to.include('| Troop in old | 75 (50 to 100) | 3.00 (2.00 to 4.00) | 2000 entities in 30.0 s |')
      .and.include('| Troop | 4.00 | 2.00 | 1.00 | 0.50 |')
  })

  it('reports that system calls could not be counted', () => {
    expect(print()).to.include('Nothing was counted')
  })
})
