import { expect } from 'chai'
import { agreementOf, findNames } from '../../../../src/cli/cluster/convergence.ts'
import { MemberDiff, memberLines, memberReport } from '../../../../src/cli/cluster/member-list.ts'
import { positionLines } from '../../../../src/cli/cluster/position-list.ts'
import type { MemberPosition } from '../../../../src/reports/node-reports.ts'

function member(name: string, given: Partial<MemberPosition> = {}): MemberPosition {
  return {
    name,
    address: '10.0.0.1:7946',
    status: 'alive',
    applied: 12,
    lag: 0,
    freshnessMs: 40,
    silentMs: 3200,
    propagationMs: {},
    ...given,
  }
}
const paint = (_: unknown, text: string) => text

describe('the member list', () => {
  it('begins with name, address and status as in Kong 0.8, and marks unknown values', () => {
    const unknown = { applied: null, lag: null, silentMs: null, status: 'failed' }
    const lines = memberLines([member('gw-1'), member('gw-22', unknown)])
    expect(lines).to.deep.equal([
      'gw-1   10.0.0.1:7946  alive   12  0  3 s ago',
      'gw-22  10.0.0.1:7946  failed   -  -  -',
    ])
  })

  it('does not count a node as in sync if it is ahead of the log', () => {
    const members = [member('gw-1'), member('gw-2', { applied: 40, lag: null })]
    expect(agreementOf(members).summary).to.equal(
      '1 of 2 nodes agree. gw-2 has changes that are missing from the database.',
    )
  })

  it('reports a node that is ahead of the log, even while no other node has every change', () => {
    const members = [member('gw-1', { applied: 10, lag: 2 }), member('gw-2', { applied: 40, lag: null })]
    expect(agreementOf(members).summary).to.equal(
      '0 of 2 nodes agree. gw-1 is missing 2 changes, gw-2 has changes that are missing from the database.',
    )
  })

  it('lists a zone instead of its nodes only if all of them have failed', () => {
    const failed = (name: string, zone: string) => member(name, { zone, status: 'failed' })
    const lost = [failed('gw-2', 'ams'), failed('gw-3', 'fra'), failed('gw-4', 'fra')]
    const members = [
      member('gw-1', { zone: 'ams' }),
      ...lost,
      member('gw-5', { zone: 'fra', status: 'left' }),
      member('old'),
    ]
    expect(agreementOf(members).summary).to.equal(
      '2 of 5 nodes agree. Zone fra has failed (2 nodes, last seen 3 s ago). gw-2 has failed, last seen 3 s ago.',
    )
    expect(
      memberLines(members)
        .map((line) => line.split(' ').at(-1))
        .join(),
    ).to.equal('ams,ams,fra,fra,fra,-')
    expect(memberReport(members, { paint, width: 100 }).join()).not.to.include('force-leave gw-3')
    const report = memberReport([member('gw-1'), failed('gw-3', 'fra')], { paint, width: 80 })
    expect(report.find((line) => line.includes('bring it back'))).to.have.length.at.most(80)
    expect(agreementOf(lost).summary).not.to.include('Zone')
  })

  it('shows roles, and stays short when hundreds of data planes on one host fail', () => {
    const edges = Array.from({ length: 300 }, (_, i) =>
      member(`edge_data-plane_${String(i).padStart(6, '0')}abcdef`, {
        role: 'data_plane',
        address: '10.0.0.2',
        status: 'failed',
      }),
    )
    const lines = memberReport([member('cp_10.0.0.1:7946_0a', { role: 'control_plane' }), ...edges], {
      paint,
      width: 100,
    })
    expect(lines[1]).to.match(/^ {2}cp .* control_plane/)
    expect(lines[2]).to.match(/^× edge_data-plane_000000 .* data_plane/)
    expect(lines.at(-1)).to.equal('  or remove all   troop cluster force-leave --failed')
    expect(lines.join(' ')).to.match(/and +290 +more\./)
    expect(lines.filter((line) => line === '  see why         ssh 10.0.0.2 troop status')).to.have.lengthOf(
      10,
    )
  })

  it('shows on a terminal which nodes have failed, and what to do', () => {
    const name = (host: string, last: number) => `${host}_192.0.2.${last}:7946_0a1b`
    const own = (last: number, more: Partial<MemberPosition> = {}) => ({
      address: `192.0.2.${last}:7946`,
      applied: 10431,
      version: '0.1.0',
      uptimeMs: 12 * 86_400_000,
      propagationMs: { push: 1.4, notify: 3 },
      ...more,
    })
    const failed = {
      status: 'failed',
      applied: 10427,
      lag: 4,
      silentMs: 401_200,
      uptimeMs: null,
      propagationMs: {},
    }
    const members = [member(name('gw-ams-1', 11), own(11)), member(name('gw-fra-2', 22), own(22, failed))]
    expect(memberReport(members, { paint, width: 80 })).to.deep.equal([
      '  name      address          status  applied  lag  last seen  version  up',
      '  gw-ams-1  192.0.2.11:7946  alive     10431    0  3 s ago    0.1.0    12 days',
      '× gw-fra-2  192.0.2.22:7946  failed    10427    4  6 min ago  0.1.0    -',
      '',
      '× 1 of 2 nodes agree. gw-fra-2 has failed, last seen 6 min ago.',
      '  Clients that can still reach gw-fra-2 get the configuration of change 10427.',
      '',
      '  start it again  the way it was started, e.g. with systemd or as a container',
      '  or remove it    troop cluster force-leave gw-fra-2',
    ])
    const [heading, row] = memberReport(members, { paint, width: 120 })
    expect([heading?.slice(-5), row?.slice(-6)]).to.deep.equal(['delay', '1.4 ms'])
    expect(findNames(members, 'gw-fra')).to.deep.equal([name('gw-fra-2', 22)])
    expect(findNames(members, 'gw')).to.deep.equal(members.map(({ name }) => name))
    const twins = [member(name('gw', 1), own(1)), member(name('gw', 2), own(2, { lag: 1 }))]
    expect(memberReport(twins, { paint, width: 80 }).at(-1)).to.equal(
      '! 1 of 2 nodes agree. gw_192.0.2.2:7946 is missing 1 change.',
    )
  })

  it('reports members that join, change or disappear', () => {
    const news = new MemberDiff()
    const told = (...members: MemberPosition[]) =>
      news.of(members, undefined).map(({ name, status }) => `${name} ${status}`)
    expect(told(member('a'), member('b'))).to.deep.equal(['a alive', 'b alive'])
    // Heartbeats and positions are ignored.
    expect(told(member('a', { applied: 13, silentMs: 0 }), member('b'))).to.deep.equal([])
    expect(told(member('a'), member('b', { status: 'failed' }))).to.deep.equal(['b failed'])
    expect(told(member('a', { address: '10.0.0.9:7946' }))).to.deep.equal(['a alive', 'b gone'])
    expect(told(member('a', { address: '10.0.0.9:7946' }))).to.deep.equal([])
  })

  it('reports only members that enter or leave a requested state', () => {
    const news = new MemberDiff()
    const told = (status: string) => news.of([member('a', { status })], 'failed').map((one) => one.status)
    expect(['alive', 'failed', 'alive', 'left'].map(told)).to.deep.equal([[], ['failed'], ['alive'], []])
  })
})

describe('the list of positions', () => {
  it('shows the head, then position and delivery times of each member', () => {
    const members = [
      member('gw-1', { propagationMs: { write: 3.14, pull: 12 } }),
      member('gw-2', { applied: 10, lag: 2, freshnessMs: null, propagationMs: { push: 0.52 } }),
    ]
    expect(positionLines({ head: 12, digest: 'ab12', members })).to.deep.equal([
      'head 12, digest ab12',
      '',
      'name  applied  lag  up to date   write    push  notify   pull  peer',
      'gw-1       12    0         now  3.1 ms       -       -  12 ms     -',
      'gw-2       10    2           -       -  0.5 ms       -      -     -',
    ])
  })
})
