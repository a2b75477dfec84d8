// Ports for listeners of the local cluster that cannot have their default port.
//
// A node that is started again needs the same ports, since its settings and the printed examples refer to
// them. The system must therefore not choose them: it would give them to any outgoing connection in the
// meantime.
import { TroopError } from '../../base/errors.ts'
import { canBind } from '../../base/os/port.ts'
import type { Random } from '../../base/random.ts'

/** Above the ports of the embedded Postgres, and below the system's ephemeral ports, which start at 32768. */
const firstPort = 30_000
const portCount = 2768

/** Yields free ports, each once. The random start keeps two clusters on one machine apart. */
export async function* sparePorts(random: Random): AsyncGenerator<number, never> {
  const offset = Math.floor(random.fraction() * portCount)
  for (let i = 0; i < portCount; i++) {
    const port = firstPort + ((offset + i) % portCount)
    if (await isPortFree(port)) yield port
  }
  throw new TroopError('could-not-start', `the ${portCount} ports from ${firstPort} are taken`)
}

export function isPortFree(port: number): Promise<boolean> {
  return canBind({ host: '127.0.0.1', port, exclusive: true })
}
