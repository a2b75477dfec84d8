import { expect } from 'chai'
import { startedLines, statusReport } from '../../../src/cli/node-report.ts'

const name = 'gw-ams-1_192.0.2.11:7946_0a1b'
const member = {
  name,
  address: '192.0.2.11:7946',
  status: 'alive',
  applied: 10431,
  lag: 0,
  freshnessMs: 3,
  silentMs: 20,
  propagationMs: {},
}
const view = {
  cluster: { head: 10431, digest: 'ab', members: [member] },
  status: {
    name,
    pid: 15057,
    version: '0.1.0',
    uptimeMs: 12 * 86_400_000,
    ready: true,
    position: 10431,
    workers: { running: 2, wanted: 2 },
    datastore: 'db.internal:5432',
    datastoreAnswers: true,
    listeners: {
      proxy_listen: '0.0.0.0:8000',
      proxy_listen_ssl: '0.0.0.0:8443',
      admin_listen: '127.0.0.1:8002',
      admin_api_listen: '127.0.0.1:8001',
    },
  },
}

describe('the status of a node on a terminal', () => {
  it('shows its name and addresses after the start', () => {
    expect(startedLines(view, '/etc/troop/troop.yml')).to.deep.equal([
      'gw-ams-1 is serving. 1 of 1 nodes agree.',
      '',
      '  proxy     http://192.0.2.11:8000  https://192.0.2.11:8443',
      '  admin     http://127.0.0.1:8002',
      '  settings  /etc/troop/troop.yml',
      '',
      'Open the admin URL in a browser to use the Admin UI, or run: troop config apply kong.yml',
    ])
  })

  it('shows whether the node has every change', () => {
    expect(statusReport(view, '/etc/troop/troop.yml', '/var/lib/troop/logs/troop.log')).to.deep.equal([
      'gw-ams-1 is serving and is up to date.',
      '',
      '  up        12 days, version 0.1.0, process 15057, 2 of 2 workers',
      '  database  db.internal:5432',
      '  change    10431',
      '  proxy     http://192.0.2.11:8000  https://192.0.2.11:8443',
      '  admin     http://127.0.0.1:8002',
      '  files     /etc/troop/troop.yml  /var/lib/troop/logs/troop.log',
    ])
    const late = { ...view, cluster: { ...view.cluster, members: [{ ...member, lag: 4 }] } }
    expect(statusReport(late, undefined, 'x')[0]).to.equal('gw-ams-1 is serving; it is missing 4 changes.')
  })

  it('shows the control plane of a data plane, and does not call it a single-node cluster', () => {
    const linked = { ...view, status: { ...view.status, link: { carrier: 'cp_192.0.2.1:7946_0c' } } }
    expect(startedLines(linked, undefined)[0]).to.equal(
      'gw-ams-1 is serving. It is a data plane, linked to cp_192.0.2.1:7946.',
    )
    expect(statusReport(linked, undefined, 'x')).to.include('  linked to  cp_192.0.2.1:7946')
  })

  it('does not report a data plane as up to date just after it has lost its link', () => {
    const cutOff = { ...view, status: { ...view.status, link: { failure: { message: 'refused' } } } }
    expect(statusReport(cutOff, undefined, 'x')[0]).to.include('it may be missing changes')
  })

  it('shows since when a node that runs from its local copy has not confirmed its state', () => {
    const status = { ...view.status, copy: { state: 'complete', resumedMs: 50_000 } as const }
    const members = [{ ...member, lag: null, freshnessMs: 45_000, copy: status.copy }]
    const cutOff = { status, cluster: { ...view.cluster, members } }
    expect(statusReport(cutOff, undefined, 'x')).to.include.members([
      'gw-ams-1 is serving from its local copy; it may be missing changes (last confirmed 45 s ago).',
      '  copy      complete, started from it 50 s ago',
    ])
    expect(startedLines(cutOff, undefined)[0]).to.equal(
      'gw-ams-1 is serving. 1 of 1 nodes agree. There may be newer changes (last confirmed 45 s ago). gw-ams-1 is running from its local copy.',
    )
  })
})
