import { expect } from 'chai'
import { parseHttpDate } from '../../../../src/plugins/shipped/hmac-auth/http-date.ts'

describe('parseHttpDate', () => {
  const now = Date.UTC(2026, 10, 26)
  const time = Date.UTC(1994, 10, 6, 8, 49, 37)

  it('parses the three formats of RFC 9110, 5.6.7', () => {
    for (const text of [
      'Sun, 06 Nov 1994 08:49:37 GMT',
      'Sunday, 06-Nov-94 08:49:37 GMT',
      'Sun Nov  6 08:49:37 1994',
    ])
      expect(parseHttpDate(text, now), text).equal(time)
    expect(parseHttpDate('Sun Nov 16 08:49:37 1994', now)).equal(time + 10 * 86_400_000)
  })

  it('parses the forms that Kong accepts from other libraries', () => {
    for (const zone of [
      ' UTC',
      ' +0000',
      ' -0000',
      ' GMT+00:00',
      ' Z',
      '',
      ' gmt',
      ' +00',
      ' GMT+0',
      ' Etc/UTC',
      ' Coordinated Universal Time',
    ])
      expect(parseHttpDate(`Sun, 06 Nov 1994 08:49:37${zone}`, now), zone).equal(time)
    expect(parseHttpDate('So., 6 NOV 1994 08:49:37 GMT', now)).equal(time)
    expect(parseHttpDate('Di., 06 Dez 1994 08:49:37 GMT', now)).equal(time + 30 * 86_400_000)
  })

  it('parses fractions of a second, a zone in a comment, and any number of spaces after the comma', () => {
    for (const text of [
      'Sun,06 Nov 1994 08:49:37.000 UT',
      'Sun,  06 Nov 1994 08:49:37 +0000 (UTC)',
      'Sun, 06 Nov 1994 08:49:37 +0000 GMT',
    ])
      expect(parseHttpDate(text, now), text).equal(time)
  })

  it('parses the German, Dutch and Indonesian months that differ from the English ones', () => {
    for (const [name, month] of Object.entries({ Mär: 2, Mai: 4, Mei: 4, Agu: 7, Okt: 9, Des: 11 }))
      expect(parseHttpDate(`x, 06 ${name} 1994 00:00:00 GMT`, now), name).equal(Date.UTC(1994, month, 6))
  })

  it('applies an offset, as RFC 5322, 3.3 specifies', () => {
    for (const local of ['14:19:37 +0530', '03:49:37 GMT-05:00'])
      expect(parseHttpDate(`Sun, 06 Nov 1994 ${local}`, now), local).equal(time)
  })

  it('takes a two-digit year as at most fifty years ahead', () => {
    const year = (text: string) => new Date(parseHttpDate(text, now) as number).getUTCFullYear()
    expect(year('Sunday, 06-Nov-76 08:49:37 GMT')).equal(2076)
    expect(year('Sunday, 06-Nov-77 08:49:37 GMT')).equal(1977)
  })

  it('parses what toUTCString prints', () => {
    for (let at = now; at < now + 1e9; at += 7_777_000)
      expect(parseHttpDate(new Date(at).toUTCString(), now)).equal(at)
  })

  it('rejects ambiguous time zones, values out of range and surrounding text', () => {
    for (const text of [
      '',
      'wrong date',
      '1994-11-06T08:49:37Z',
      'Sun, 06 Nov 1994 08:49:37 CST',
      'Sun, 31 Feb 1994 08:49:37 GMT',
      'Sun, 06 Nov 1994 24:00:00 GMT',
      'Sun, 06 Nov 1994 08:60:00 GMT',
      'Sun, 06 Nov 1994 08:49:60 GMT',
      'sun, 06 nov 1994 08:49:37 gmt',
      ' Sun, 06 Nov 1994 08:49:37 GMT',
      'Sun, 06 Nov 1994 08:49:37 GMT x',
    ])
      expect(parseHttpDate(text, now), text).equal(undefined)
  })
})
