import { expect } from 'chai'
import { defaultPorts } from '../../../../src/cli/dev/default-ports.ts'

describe('ports of a local cluster', () => {
  it('gives three nodes the ports that the manual mentions', () => {
    const of = (variable: string) => [1, 2, 3].map((number) => defaultPorts(number, 'traditional')[variable])
    expect(of('TROOP_PROXY_LISTEN')).to.deep.equal([8000, 8010, 8020])
    expect(of('TROOP_PROXY_LISTEN_SSL')).to.deep.equal([8443, 8453, 8463])
    expect(of('TROOP_ADMIN_LISTEN')).to.deep.equal([8002, 8012, 8022])
  })

  it('gives HTTPS to a data plane, but not to a control plane', () => {
    expect(defaultPorts(5, 'data_plane')).to.include({ TROOP_PROXY_LISTEN_SSL: 8483 })
    expect(defaultPorts(4, 'control_plane')).to.not.have.any.keys(
      'TROOP_PROXY_LISTEN',
      'TROOP_PROXY_LISTEN_SSL',
    )
  })
})
