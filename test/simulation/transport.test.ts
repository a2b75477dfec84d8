// The mesh must behave over simulated streams as it does over TLS.
import { silentLogger } from '../../src/base/logs/logger.ts'
import { MeshTransport } from '../../src/cluster/transport/mesh-transport.ts'
import { type TransportWorld, transportSuite } from '../support/cluster/transport-suite.ts'
import { randomFor } from './chance.ts'
import { Network } from './network.ts'
import { Process } from './process.ts'
import { Scheduler } from './scheduler.ts'
import { stepping } from './stepping.ts'
import { SimulatedWire } from './wire.ts'

function simulated(): TransportWorld {
  const scheduler = new Scheduler()
  const network = new Network(scheduler, randomFor(1, 'network'))
  let hosts = 0
  return {
    transport(cluster) {
      const process = new Process({ scheduler, random: randomFor(++hosts, 'process') })
      const listen = { host: `10.0.0.${hosts % 250}`, port: 7000 + hosts }
      const wire = new SimulatedWire({ network, process, listen })
      const transport = new MeshTransport({
        streams: wire,
        urgent: new Set(['probe']),
        clock: process.clock,
        logger: silentLogger,
      })
      transport.rekey({ id: cluster, secret: '' })
      return transport
    },
    nowhere: { host: '10.0.0.254', port: 1 },
    ...stepping(scheduler),
  }
}

transportSuite('simulated', simulated, async () => undefined)
