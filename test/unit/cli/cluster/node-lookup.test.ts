import { expect } from 'chai'
import { shortNames } from '../../../../src/base/node-name.ts'
import { findNames } from '../../../../src/cli/cluster/convergence.ts'
import { findNodes } from '../../../../src/reports/node-lookup.ts'

const node = (host: string, address: string, id: string, status = 'alive') => ({
  name: `${host}_${address.includes(':') ? address : 'data-plane'}_${id}`,
  address,
  status,
})

describe('the lookup of nodes', () => {
  const nodes = {
    ten: node('gw10', '10.0.0.10:7946', '0a'),
    former: node('gw3', '10.0.0.3:7946', '0b', 'left'),
    lost: node('gw3', '10.0.0.3:7946', '0c', 'failed'),
    successor: node('gw4', '10.0.0.3:7946', '0d'),
    edge: node('my_Edge', '10.1.0.7', 'abcdef01'),
    retired: node('old', '10.0.0.9:7946', '0e', 'left'),
    retiredAgain: node('old', '10.0.0.9:7946', '0f', 'left'),
  }
  const all = Object.values(nodes)

  for (const [claim, text, expected] of [
    ['a whole name, also of a node that has left', nodes.former.name, [nodes.former]],
    ['a host, and skips its nodes that have left', 'gw3', [nodes.lost]],
    ['a host in any letter case, also with an underscore', 'MY_EDGE', [nodes.edge]],
    ['an address with its port', '10.0.0.10:7946', [nodes.ten]],
    ['the address of a data plane', '10.1.0.7', [nodes.edge]],
    ['all nodes with an address', '10.0.0.3', [nodes.lost, nodes.successor]],
    ['a name as the list of members cuts it', 'my_Edge_data-plane_abcdef', [nodes.edge]],
    ['one node of a host whose nodes have all left', 'old', [nodes.retired]],
    ['nothing by a part of a host', 'gw1', []],
    ['nothing by a part of an address', '10.0.0.1', []],
  ] as const)
    it(`finds ${claim}`, () => {
      expect(findNodes(all, text)).to.deep.equal(expected)
    })

  it('accepts each short name that a list shows, even if the host has an underscore', () => {
    const twins = [node('our_gw', '10.0.0.2:1', '2a'), node('our_gw', '10.0.0.2:2', '2b')]
    const listed = [node('my_gw', '10.0.0.1:7946', '1a'), ...twins]
    const names = [...shortNames(listed).values()]
    expect(names).to.deep.equal(['my_gw', 'our_gw_10.0.0.2:1', 'our_gw_10.0.0.2:2'])
    expect(names.flatMap((name) => findNodes(listed, name))).to.deep.equal(listed)
  })

  it('finds an IPv6 address in any spelling, and does not mistake a part of it for a port', () => {
    const meshed = node('gw6', '[fd00::1]:7946', '6a')
    const edge = { name: 'edge6_data-plane_6b', address: 'fd00::1:2', status: 'failed' }
    for (const text of ['fd00::1', '[fd00::1]', '[fd00::1]:7946', 'FD00:0:0:0:0:0:0:1'])
      expect(findNodes([meshed, edge], text), text).to.deep.equal([meshed])
    expect(findNodes([meshed, edge], 'fd00::1:2')).to.deep.equal([edge])
  })

  it('matches a host name by its prefix, unless a host has exactly that name', () => {
    expect(findNames(all, 'gw1')).to.deep.equal([nodes.ten.name])
    expect(findNames(all, 'gw')).to.deep.equal([nodes.ten.name, nodes.lost.name, nodes.successor.name])
    const one = node('gw1', '10.0.0.1:7946', '1a')
    expect(findNames([...all, one], 'gw1')).to.deep.equal([one.name])
  })
})
