import { PassThrough } from 'node:stream'
import { stripVTControlCharacters } from 'node:util'
import { expect } from 'chai'
import { explanationLines } from '../../../src/cli/explain-report.ts'
import { paintFor } from '../../../src/cli/printer.ts'
import { widthOf } from '../../../src/cli/wrap.ts'
import type { ExplainedPlugin, RequestExplanation } from '../../../src/reports/request-explanation.ts'

const named = (name: string) => ({ id: `id of ${name}`, name })
const plugin = (name: string, outcome: string, reason: string | null = null): ExplainedPlugin => ({
  ...named(name),
  on: 'route',
  outcome,
  reason,
  config: {},
})
const close = (name: string, reason: string) => ({ route: named(name), api: null, lacks: 'x', reason })

const served: RequestExplanation = {
  outcome: 'served',
  status: null,
  message: null,
  position: 10431,
  errors: [],
  reason: 'host api.example.com, path /v1/orders, GET',
  route: named('orders-read'),
  api: null,
  service: named('orders'),
  consumer: named('acme-mobile'),
  target: '192.0.2.141:8080',
  url: 'http://192.0.2.141:8080/orders/7',
  targets: [],
  plugins: [
    plugin('key-auth', 'passes', 'the key belongs to acme-mobile'),
    plugin('rate-limiting', 'passes', '413 of 900 used this minute'),
  ],
  close: [
    close('orders-beta', 'needs the header X-Channel: beta'),
    close('shop-fallback', 'its path /v1 is shorter'),
  ],
}

const nothing = { target: null, url: null }

const admin = 'http://127.0.0.1:8002'

function shown(explanation: RequestExplanation, given: object = {}): string {
  const stream = Object.assign(new PassThrough(), given)
  return explanationLines(explanation, { paint: paintFor(stream), width: widthOf(stream), admin }).join('\n')
}

describe('the output of troop explain', () => {
  it('begins with where the request goes', () => {
    expect(shown(served)).to.equal(`orders-read takes it, sent to http://192.0.2.141:8080/orders/7

  route          orders-read: host api.example.com, path /v1/orders, GET
  key-auth       passes, the key belongs to acme-mobile
  rate-limiting  passes, 413 of 900 used this minute
  service        orders, target 192.0.2.141:8080

Came close
  orders-beta    needs the header X-Channel: beta
  shop-fallback  its path /v1 is shorter`)
  })

  it('shows the target of an upstream, and the unhealthy ones', () => {
    const targets = ['192.0.2.141:8080', '192.0.2.142:8080'].map((address, i) => ({
      address,
      isHealthy: i === 0,
    }))
    expect(shown({ ...served, targets })).to.contain(
      'orders, target 192.0.2.141:8080, one of 2; unhealthy: 192.0.2.142:8080\n',
    )
  })

  it('shows the plugin that rejects the request, and the steps that are not reached', () => {
    const refused = {
      ...served,
      ...nothing,
      outcome: 'refused',
      status: 403,
      message: 'You cannot consume this service',
      route: named('orders-write'),
      close: [],
      reason: 'host api.example.com, path /v1/orders, POST',
      plugins: [
        plugin('key-auth', 'passes', 'as acme-mobile, given by --consumer'),
        {
          ...plugin('acl', 'refuses', 'it allows the groups staff and partners; acme-mobile is in neither'),
          config: { allow: ['staff', 'partners'] },
        },
        plugin('rate-limiting', 'skipped'),
      ],
    }
    expect(shown(refused)).to.equal(`× acl refuses it: 403 "You cannot consume this service"
  It allows the groups staff and partners; acme-mobile is in neither.

  route          orders-write: host api.example.com, path /v1/orders, POST
  key-auth       passes as acme-mobile, given by --consumer
× acl            403, set on route orders-write
  rate-limiting  not reached
  service        not reached

  add it to partners
    curl -d group=partners http://127.0.0.1:8002/consumers/acme-mobile/acls`)
  })

  it('lists near misses for a request that matches no route', () => {
    const unmatched = {
      ...served,
      ...nothing,
      outcome: 'unmatched',
      status: 404,
      message: 'no Route matched with those values',
      route: null,
      service: null,
      reason: null,
      plugins: [],
      close: [
        close('orders-read', 'takes the path /v1/orders'),
        close('legacy-shop', 'takes the host shop.example.com'),
      ],
    }
    expect(shown(unmatched)).to.equal(`× No route takes it: 404 "no Route matched with those values"

Came close
  orders-read  takes the path /v1/orders
  legacy-shop  takes the host shop.example.com`)
  })

  it('prints "probably" if a plugin cannot predict its response', () => {
    const lines = shown({
      ...served,
      route: null,
      api: named('old'),
      plugins: [plugin('badge', 'unknown')],
    }).split('\n')
    expect(lines[0]).to.equal('Probably the API old takes it, sent to http://192.0.2.141:8080/orders/7')
    expect(lines[3]).to.equal('  badge    runs, its answer is not known beforehand')
  })

  it('explains why a plugin cannot predict its response', () => {
    const plugins = [{ ...plugin('badge', 'unknown'), reason: 'it needs the body' }]
    expect(shown({ ...served, plugins })).to.include('not known beforehand: it needs the body\n')
  })

  it('has the same lines on a terminal, with colours and wrapped sentences', () => {
    const terminal = { isTTY: true, columns: 50, getColorDepth: () => 4, hasColors: () => true }
    const coloured = shown(served, terminal)
    expect(coloured.startsWith('\u001b[1morders-read')).to.equal(true)
    expect(stripVTControlCharacters(coloured)).to.equal(shown(served).replace('to http', 'to\nhttp'))
    expect(shown(served, { ...terminal, columns: 120, getColorDepth: () => 1 })).to.equal(shown(served))
  })
})
