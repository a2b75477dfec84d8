// Relays calls from a writing node through a control plane to its data planes. Either side may see a new
// connection before the other does.
import { expect } from 'chai'
import { silentLogger as logger } from '../../../src/base/logs/logger.ts'
import { RemoteError } from '../../../src/base/rpc/errors.ts'
import { encodeFrame } from '../../../src/base/rpc/wire.ts'
import { DataPlaneLinks } from '../../../src/cluster/relay/data-plane-links.ts'
import { Relay } from '../../../src/cluster/relay/relay.ts'
import { frameBytesMax } from '../../../src/cluster/transport/transport.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const edge = 'edge_data-plane_1'

function pair() {
  const clock = new ManualClock()
  const links = new DataPlaneLinks()
  const wire = { losesNotices: false }
  const relayOf = (other: 'carrier' | 'writer', own?: DataPlaneLinks) => {
    const mesh = { peer: () => peers[other], connectedNames: () => [other], statusOf: () => 'alive' } as never
    const none = () => []
    return new Relay({ mesh, links: own, registered: none, sponsored: none, onStatus() {}, clock, logger })
  }
  const relays = { carrier: relayOf('writer', links), writer: relayOf('carrier') }
  const peerOf = (name: 'carrier' | 'writer'): object => {
    const peer = {
      name,
      life: 1,
      closed: new Promise(() => {}),
      notify(method: string, params: unknown) {
        encodeFrame({ method, params }, frameBytesMax)
        const sender = peers[name === 'carrier' ? 'writer' : 'carrier']
        if (!wire.losesNotices && peers[name] === peer) relays[name].receive(sender as never, method, params)
        return true
      },
    }
    return peer
  }
  const peers = { carrier: peerOf('carrier'), writer: peerOf('writer') }
  const reconnect = () => {
    peers.carrier = peerOf('carrier')
    relays.writer.onPeer('carrier')
  }
  const carry = (call = async (method: string) => `${method} answered`) =>
    links.add({ name: edge, life: 7, call })
  return { clock, wire, writer: relays.writer, reconnect, carry }
}

describe('the relay', () => {
  it("detects a data plane's link, and its end, although the notice was lost", () => {
    const { clock, wire, writer, carry } = pair()
    const unheard = <T>(change: () => T) => {
      wire.losesNotices = true
      const result = change()
      clock.advance(100)
      wire.losesNotices = false
      clock.advance(1100)
      return result
    }
    const release = unheard(carry)
    expect(writer.statusOf(edge)).to.equal('alive')
    unheard(release)
    expect(writer.statusOf(edge)).to.equal(undefined)
  })

  it('calls a data plane over the current connection to its control plane', async () => {
    const { writer, reconnect, carry } = pair()
    carry()
    reconnect()
    expect(await writer.peer(edge)?.call('push', {}, 1000)).to.equal('push answered')
  })

  it("returns an error if a data plane's reply or error is too large for a frame", async () => {
    const long = 'x'.repeat(frameBytesMax - 20)
    for (const call of [
      async () => long,
      () => Promise.reject(new RemoteError({ code: long, message: '' })),
    ]) {
      const { writer, carry } = pair()
      carry(call)
      expect(
        await writer
          .peer(edge)
          ?.call('push', {}, 1000)
          .catch((error) => error),
      ).to.be.instanceOf(RemoteError)
    }
  })
})
