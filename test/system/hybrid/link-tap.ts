// A TLS proxy between data planes and a control plane, using their shared certificate. It records the
// plaintext that both ends send, and can make the control plane reject calls.
import { readFile } from 'node:fs/promises'
import { Transform } from 'node:stream'
import { connect, createServer, type Server } from 'node:tls'
import { inflateRawSync } from 'node:zlib'
import { linkProtocol } from '../../../src/hybrid/tls/greeting.ts'
import { freePort } from '../../support/network/free-port.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { linkAddress, type Planes } from '../../support/node/planes.ts'
import { nextEvent } from '../../support/wait.ts'

export class LinkTap {
  port = 0
  /** The bytes from the data planes, as Latin-1. */
  sent = ''
  /** The control plane gets these calls under a name that it does not know. */
  readonly refused = new Set<string>()
  /** The chunks of data that each link has carried. */
  readonly #links: Buffer[][] = []
  #server: Server | undefined

  async start({ certificate }: Planes, controlPlane: NodeProcess): Promise<this> {
    const options = {
      cert: await readFile(String(certificate.cluster_cert)),
      key: await readFile(String(certificate.cluster_cert_key)),
      ALPNProtocols: [linkProtocol],
      rejectUnauthorized: false,
    }
    const [host, port] = linkAddress(controlPlane).split(':')
    this.#server = createServer(options, (near) => {
      const far = connect({ ...options, host, port: Number(port) })
      const pieces: Buffer[] = []
      this.#links.push(pieces)
      far.on('data', (piece: Buffer) => pieces.push(piece))
      near.on('data', (piece: Buffer) => {
        this.sent += piece.toString('latin1')
      })
      const misspelling = new Transform({ transform: (piece, _, done) => done(null, this.#misspell(piece)) })
      near.pipe(misspelling).pipe(far)
      far.pipe(near)
      for (const [from, to] of [
        [near, far],
        [far, near],
      ] as const) {
        from.setNoDelay()
        from.on('error', () => {}).on('close', () => to.destroy())
      }
    })
    this.port = await freePort()
    await nextEvent(this.#server.listen(this.port, '127.0.0.1'), 'listening')
    return this
  }

  /** The bytes of each link, and the contents of its chunked replies. */
  get delivered(): Buffer[] {
    return this.#links.flatMap((pieces) => {
      const bytes = Buffer.concat(pieces)
      const parts = [...bytes.toString('latin1').matchAll(/"part":"([^"]*)"/g)]
      return [
        bytes,
        Buffer.concat(parts.map(([, part]) => inflateRawSync(Buffer.from(String(part), 'base64')))),
      ]
    })
  }

  stop(): void {
    this.#server?.close()
  }

  /** Keeps the length, which the frame states. */
  #misspell(piece: Buffer): Buffer {
    let text = piece.toString('latin1')
    for (const method of this.refused) text = text.replaceAll(`"${method}"`, `"${method.toUpperCase()}"`)
    return Buffer.from(text, 'latin1')
  }
}
