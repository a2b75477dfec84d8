import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'

describe('redirect', () => {
  let plugin: RoutePlugin
  before(async () => {
    plugin = await RoutePlugin.start('redirect')
  })
  after(() => plugin?.stop())

  const location = 'https://new.test/p?x=1'
  const cases: [config: JsonObject, target: string, status: number, location: string][] = [
    [{ location }, '/a?b=1', 301, location],
    [{ location: ` ${location} ` }, '/', 301, location],
    [
      { location, status_code: 308, keep_incoming_path: true },
      '/a%20b/?b=1&c',
      308,
      'https://new.test/a%20b/?b=1&c',
    ],
    [{ location, keep_incoming_path: true }, 'http://test?b', 301, 'https://new.test/?b'],
    [{ location, keep_incoming_path: true }, '//evil.test/a', 301, 'https://new.test//evil.test/a'],
  ]
  for (const [config, target, status, location] of cases)
    it(`sends ${target} to ${location}`, async () => {
      await plugin.configure(config)
      const response = await plugin.send(target)
      expect([response.status, response.headers.location, response.body]).deep.equal([
        status,
        location,
        'redirecting',
      ])
      expect(response.headers).not.have.property('content-type')
    })

  const faults: [config: JsonObject, text: string][] = [
    [{}, 'config.location: required field missing'],
    [{ location: '/x' }, 'missing host in url'],
    [{ location: 'javascript://x' }, 'expected an http or https URL'],
    [{ location, status_code: 103 }, 'a response requires a status_code of 200 or higher'],
  ]
  for (const [config, text] of faults)
    it(`rejects ${JSON.stringify(config)}`, async () => {
      expect(await plugin.refusalOf(config)).contain(text)
    })
})
