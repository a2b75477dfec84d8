// The healthy and the unhealthy ("sick") service, in a process of their own: `node services.ts <healthy port>
// <sick port>`.
import { createServer, type RequestListener } from 'node:http'
import { systemClock } from '../../../src/base/clock.ts'
import { freePort } from '../../support/network/free-port.ts'
import { startProgram, stopProgram } from '../everyday/programs.ts'

/** The ports, by the first segment of the paths that lead there. */
export type Services = Readonly<Record<'healthy' | 'sick', number>>

/** Returns a path for which the unhealthy service reads the request, and responds after `delayMs`. */
export function delayedPath(delayMs: number): string {
  return `/sick/${delayMs}`
}

export async function startServices(releases: AsyncDisposableStack): Promise<Services> {
  const [healthy, sick] = [await freePort(), await freePort()]
  const child = await startProgram(process.execPath, [import.meta.filename, `${healthy}`, `${sick}`], sick)
  releases.defer(() => stopProgram(child))
  return { healthy, sick }
}

const respondLate: RequestListener = (request, response) => {
  request.resume().once('end', () => {
    const timer = systemClock.after(Number(request.url?.split('/').at(-1)), () => response.end('late'))
    response.once('close', () => timer.cancel())
  })
}

function serve(port: string | undefined, listener: RequestListener): void {
  // No connection is closed on this side, so a lost request is the proxy's fault.
  const server = createServer({ keepAliveTimeout: 0 }, listener)
  server.listen({ port: Number(port), host: '127.0.0.1', backlog: 4096 })
}

if (import.meta.main) {
  serve(process.argv[2], (_, response) => response.end('well'))
  serve(process.argv[3], respondLate)
}
