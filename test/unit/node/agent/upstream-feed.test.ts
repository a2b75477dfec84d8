import { expect } from 'chai'
import type { Row } from '../../../../src/base/json.ts'
import type { Patch } from '../../../../src/catalog/projected-tables.ts'
import { UpstreamFeed } from '../../../../src/node/agent/upstream-feed.ts'
import { certificate } from '../../../support/network/certificate.ts'
import { anyVariable } from '../../../support/permissive-options.ts'

describe('UpstreamFeed', () => {
  /** Rows by table. */
  let tables: Record<string, Row[]>
  /**
   * The updates that the health monitor gets: upstreams with their targets and certificate, and what is
   * removed.
   */
  let told: string[]
  let feed: UpstreamFeed

  beforeEach(() => {
    tables = {
      gateway_upstreams: [{ id: 'u', name: 'up', client_certificate: 'c' }],
      gateway_targets: [{ id: 't', upstream: 'u', target: 'a:1' }],
      gateway_certificates: [{ id: 'c', cert: 'first' }],
    }
    told = []
    feed = new UpstreamFeed(
      { rows: ({ name }) => tables[name] ?? [] },
      {
        update: (changed, removed, reroutes) => {
          for (const { upstream, targets, certificate } of changed) {
            const addresses = targets.map(({ target }) => target)
            told.push([upstream.name, ...addresses, certificate?.cert ?? '-'].join(' '))
          }
          for (const id of removed) told.push(`no ${id}${reroutes ? ' soon' : ''}`)
        },
      },
      () => anyVariable,
    )
    feed.receive({ kind: 'snapshot', digest: '', position: 1, patches: [] })
  })

  const change = (...patches: readonly (readonly [table: string, id: string, row: Row | null])[]) => {
    told = []
    const changes = patches.map(([table, id, row]): Patch => ({ entity: `gateway_${table}`, id, row }))
    feed.receive({ kind: 'changes', digest: '', position: 2, operations: [], patches: changes })
    return told
  }

  it('reports all upstreams of a snapshot, and which ones were removed', () => {
    expect(told).to.deep.equal(['up a:1 first'])
    tables = { gateway_upstreams: [{ id: 'v', name: 'other', client_certificate: null }] }
    told = []
    feed.receive({ kind: 'snapshot', digest: '', position: 2, patches: [] })
    expect(told).to.deep.equal(['other -', 'no u soon'])
  })

  it('keeps a removed upstream for a while if a service changes with it', () => {
    expect(change(['upstreams', 'u', null], ['services', 's', { id: 's' }])).to.deep.equal(['no u soon'])
  })

  it('reports an upstream again when it, a target or its certificate changes', () => {
    expect(change(['targets', 's', { id: 's', upstream: 'u', target: 'b:2' }])).to.deep.equal([
      'up a:1 b:2 first',
    ])
    expect(change(['targets', 't', null])).to.deep.equal(['up b:2 first'])
    expect(change(['certificates', 'c', { id: 'c', cert: 'second' }])).to.deep.equal(['up b:2 second'])
    expect(change(['upstreams', 'u', { id: 'u', name: 'new', client_certificate: null }])).to.deep.equal([
      'new b:2 -',
    ])
  })

  it('reports an upstream again when a vault with its certificate changes', () => {
    process.env.TROOP_TEST_CERTIFICATE = certificate
    try {
      change(['certificates', 'c', { id: 'c', cert: '{vault://safe/certificate}' }])
      const vault = { id: 'v', prefix: 'safe', config: { prefix: 'troop_test_' } }
      expect(change(['vaults', 'v', vault])).to.deep.equal([`up a:1 ${certificate}`])
      expect(change(['vaults', 'v', null])).to.deep.equal(['up a:1 -'])
    } finally {
      delete process.env.TROOP_TEST_CERTIFICATE
    }
  })

  it('reports both upstreams of a target that moves, in one step', () => {
    change(['upstreams', 'v', { id: 'v', name: 'other', client_certificate: null }])
    expect(change(['targets', 't', { id: 't', upstream: 'v', target: 'a:1' }])).to.deep.equal([
      'up first',
      'other a:1 -',
    ])
  })

  it('reports nothing about other tables', () => {
    expect(change(['services', 'x', { id: 'x' }], ['certificates', 'd', { id: 'd' }])).to.deep.equal([])
  })

  it('reports once that an upstream and its targets are deleted', () => {
    expect(change(['targets', 't', null], ['upstreams', 'u', null])).to.deep.equal(['no u'])
  })
})
