import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { planLines } from '../../../src/cli/config/change-list.ts'
import type { ConfigurationReport } from '../../../src/reports/configuration-change.ts'

describe('the line for a new route in a printed plan', () => {
  function lineOf(route: JsonObject): string | undefined {
    const fields = Object.fromEntries(
      Object.entries(route).map(([name, value]) => [name, { old: null, new: value }]),
    )
    const changes = [{ action: 'create', entity: 'routes', label: 'route r', fields }]
    return planLines({ changes } as unknown as ConfigurationReport, (_, text) => text)[0]?.replace(/ +/g, ' ')
  }

  it('shows the path of an HTTP route, or the server names and addresses of a stream route', () => {
    expect(lineOf({ protocols: ['https'], paths: ['/a'], service: 's' })).to.equal('+ route r /a, to s')
    const addresses = { destinations: [{ port: 5432 }], sources: [{ ip: '10.0.0.0/8', port: null }] }
    expect(lineOf({ protocols: ['tcp', 'tls'], snis: ['db.example'], ...addresses, service: 's' })).to.equal(
      '+ route r tcp|tls db.example on port 5432 from 10.0.0.0/8, to s',
    )
  })
})
