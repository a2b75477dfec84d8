// Positions and times as people type them.
import { expect } from 'chai'
import { localTime, parseMoment } from '../../../src/cli/config/moment.ts'

describe('points in time on the command line', () => {
  const nowMs = new Date(2026, 2, 10, 15, 0, 0).getTime()
  const local = (day: number, ...time: number[]) => new Date(2026, 2, day, ...time).toISOString()

  it('reads positions, ages, and times with and without a date and a zone', () => {
    const moments = {
      '10432': 10432,
      '2h': local(10, 13),
      '9:40': local(10, 9, 40),
      '2026-03-01': local(1),
      '2026-03-01 21:40': local(1, 21, 40),
      '2026-03-01T21:40+01:00': '2026-03-01T20:40:00.000Z',
      '2026-03-01T21:40:07.120Z': '2026-03-01T21:40:07.120Z',
    }
    for (const [text, moment] of Object.entries(moments))
      expect(parseMoment(text, nowMs), text).to.equal(moment)
  })

  it('interprets a printed time as the end of its second, so that it includes its change', () => {
    for (const day of [1, 10]) {
      const printed = localTime(Date.parse(local(day, 9, 5, 7, 300)), nowMs)
      expect(parseMoment(printed, nowMs)).to.equal(local(day, 9, 5, 7, 999))
    }
  })

  it('rejects file names and impossible times', () => {
    for (const text of [
      '',
      '-',
      'kong.yml',
      './10432',
      '2026-02-31',
      '2026-13-01',
      '25:00',
      '2026-03-01.yml',
    ])
      expect(parseMoment(text, nowMs), text).to.equal(undefined)
  })
})
