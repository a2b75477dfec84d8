// Parsing the query parameters of a request for the event log.
import { expect } from 'chai'
import { nextEventsUrl, parseEventQuery } from '../../../../src/admin/server/event-query.ts'
import type { JsonObject } from '../../../../src/base/json.ts'

describe('parseEventQuery', () => {
  const parse = (parameters: JsonObject) => parseEventQuery(parameters, ['routes', 'nodes'])
  const fault = (parameters: JsonObject) => {
    try {
      parse(parameters)
    } catch (error) {
      return (error as { errors?: unknown }).errors
    }
    return undefined
  }
  const nothing = { entity: undefined, operation: undefined }

  it('selects the first hundred events by default', () => {
    expect(parse({})).to.deep.equal({ since: undefined, size: 100, filter: nothing, members: false })
    expect(parse({ since: '0', size: 1000, entity: 'nodes', operation: 'delete' })).to.deep.equal({
      since: 0,
      size: 1000,
      members: false,
      filter: { entity: 'nodes', operation: 'delete' },
    })
    expect(parse({ size: '0' }).size).to.equal(0)
  })

  it('rejects malformed and out-of-range numbers with parameter name and value', () => {
    for (const since of ['', 'abc', '-1', '1.5', true, 2 ** 53, null, ['1']]) {
      const text = `since is not a whole number from 0: ${JSON.stringify(since)}`
      expect(fault({ since })).to.deep.equal({ since: text })
    }
    for (const size of ['1001', -1, 'all']) {
      const text = `size is not a whole number from 0 to 1000: ${JSON.stringify(size)}`
      expect(fault({ size })).to.deep.equal({ size: text })
    }
  })

  it('rejects unknown keywords with parameter name and value', () => {
    expect(fault({ entity: 'route' })).to.deep.equal({
      entity: '"route" is not allowed. Allowed values are: "routes", "nodes"',
    })
    expect(fault({ operation: 'CREATE' })).to.deep.equal({
      operation:
        '"CREATE" is not allowed. Allowed values are: "create", "update", "delete", "reset", "check", "genesis"',
    })
    expect(fault({ offset: 'Mg==' })).to.deep.equal({ offset: 'unknown field' })
  })

  it('links to the next page with the same size and filters', () => {
    const next = (parameters: JsonObject) => nextEventsUrl('http://gw/cluster/events', parse(parameters), 7)
    expect(next({ since: 3 })).to.equal('http://gw/cluster/events?since=7&size=100')
    expect(next({ size: 2, operation: 'update', entity: 'routes' })).to.equal(
      'http://gw/cluster/events?since=7&size=2&entity=routes&operation=update',
    )
  })
})
