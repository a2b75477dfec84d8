import { expect } from 'chai'
import type { Setting } from '../../../src/settings/setting.ts'
import { parseSetting } from '../../../src/settings/value.ts'

const places = { home: '/home/me', cwd: '/srv' }
const common = { help: '', reload: false }

describe('parsing a setting', () => {
  const parse = (setting: Partial<Setting>, raw: unknown) =>
    parseSetting({ ...common, ...setting } as Setting, raw, places)

  it('gives a duration in whole milliseconds', () => {
    expect(parse({ type: 'duration', minimum: '0ms' }, '16.1s')).to.deep.equal({ value: 16_100 })
  })

  it('requires the unit of a duration', () => {
    const duration = { type: 'duration', minimum: '0ms' } as const
    for (const [text, value] of [
      ['250ms', 250],
      ['1s', 1000],
      ['1.5m', 90_000],
      ['2h', 7_200_000],
      ['2 Hours', 7_200_000],
      ['1 day', 86_400_000],
      [0, 0],
    ]) {
      expect(parse(duration, text)).to.deep.equal({ value })
    }
    for (const wrong of ['1', 1, '1 month', '-1s', '', 's', '999h']) {
      expect(parse(duration, wrong), String(wrong)).to.have.property('reason')
    }
  })

  it('accepts addresses with names, IPv4 and IPv6, and rejects ports out of range', () => {
    const address = { type: 'listeners' } as const
    expect(parse(address, 'localhost:80')).to.deep.equal({ value: [{ host: 'localhost', port: 80 }] })
    expect(parse(address, '[::1]:80')).to.deep.equal({ value: [{ host: '::1', port: 80 }] })
    for (const wrong of ['localhost', ':80', '1.2.3.4:65536', '::1:80', 'a b:1']) {
      expect(parse(address, wrong), wrong).to.have.property('reason')
    }
    expect(parse({ type: 'ip-address' }, '   ')).to.deep.equal({ value: undefined })
  })

  it('accepts a port alone if there is a default host', () => {
    const admin = { type: 'listeners', default: '127.0.0.1:8001' } as const
    expect(parse(admin, '8002')).to.deep.equal({ value: [{ host: '127.0.0.1', port: 8002 }] })
    for (const everywhere of [':8002', '*:8002'])
      expect(parse(admin, everywhere)).to.deep.equal({ value: [{ host: '0.0.0.0', port: 8002 }] })
    expect(parse({ type: 'ip-address' }, '7946')).to.have.property('remedy', 'use the form 10.1.2.3:7946')
  })

  it('resolves paths from the home or current directory', () => {
    const path = { type: 'path' } as const
    expect(parse(path, '~/x')).to.deep.equal({ value: '/home/me/x' })
    expect(parse(path, 'x/')).to.deep.equal({ value: '/srv/x' })
    expect(parse(path, '/x')).to.deep.equal({ value: '/x' })
  })

  it('rejects invalid numbers, also from the environment', () => {
    const number = { type: 'number', minimum: 0, maximum: 10 } as const
    expect(parse(number, '7')).to.deep.equal({ value: 7 })
    for (const wrong of ['', '0x7', '1e1', 'NaN', '1.5', '-1', '11']) {
      expect(parse(number, wrong), wrong).to.have.property('reason')
    }
    expect(parse(number, Number.NaN)).to.have.property('reason')
  })

  it('converts sizes and times to the unit of the setting', () => {
    for (const [unit, text, value] of [
      ['MB', '256MB', 256],
      ['MB', '1 GiB', 1024],
      ['MB', '512m', 512],
      ['bytes', '8MB', 8 * 2 ** 20],
      ['bytes', '64k', 65_536],
      ['days', '30 days', 30],
      ['seconds', '2h', 7200],
      [undefined, '1_000_000', 1_000_000],
    ] as const) {
      const setting = { type: 'number', minimum: 0, ...(unit && { unit }) } as const
      expect(parse(setting, text), text).to.deep.equal({ value })
    }
    for (const wrong of ['1,000', '5 apples', '8s'])
      expect(parse({ type: 'number', minimum: 0, unit: 'MB' }, wrong), wrong).to.have.property('reason')
  })

  it('accepts yes and no in any case', () => {
    const boolean = { type: 'boolean', default: false } as const
    for (const yes of ['yes', 'Yes', 'ON', 'true', '1', true, 1]) {
      expect(parse(boolean, yes), String(yes)).to.deep.equal({ value: true })
    }
    for (const no of ['no', 'Off', 'FALSE', '0', false]) {
      expect(parse(boolean, no), String(no)).to.deep.equal({ value: false })
    }
    expect(parse(boolean, 'constructor')).to.have.property('remedy', 'use true or false')
  })

  it('splits a string into a list at commas', () => {
    expect(parse({ type: 'list' }, ' a, b ,')).to.deep.equal({ value: ['a', 'b'] })
    expect(parse({ type: 'list' }, 'a')).to.deep.equal({ value: ['a'] })
  })

  it('rejects an empty token in a list, which would disable authentication', () => {
    expect(parse({ type: 'list', items: 'token', secret: true }, [''])).to.have.property('reason')
  })
})
