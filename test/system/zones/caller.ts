// A client of one node, for HTTP, gRPC and TCP.
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import * as grpc from '@grpc/grpc-js'
import { expect } from 'chai'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { type Protocol, streamPortOf } from './pools.ts'

export class Caller {
  readonly name: string
  readonly #node: NodeProcess
  readonly #firstPort: number
  readonly #grpc: grpc.Client

  constructor(name: string, node: NodeProcess, firstPort: number) {
    this.name = name
    this.#node = node
    this.#firstPort = firstPort
    const options = { 'grpc.enable_retries': 0, 'grpc.enable_http_proxy': 0 }
    this.#grpc = new grpc.Client(new URL(node.proxy).host, grpc.credentials.createInsecure(), options)
  }

  /** Resolves with the address of the server that has responded. Rejects if the request fails. */
  async call(protocol: Protocol, pool: string): Promise<string> {
    const answer = await this.#send(protocol, pool).catch(String)
    expect(answer, `${protocol} to ${pool} through ${this.name}: ${answer}`).to.match(/^[\d.]+$/)
    return answer
  }

  stop(): void {
    this.#grpc.close()
  }

  async #send(protocol: Protocol, pool: string): Promise<string> {
    if (protocol === 'grpc') return this.#sendGrpc(pool)
    if (protocol === 'tcp') return this.#sendTcp(pool)
    return (await this.#node.call(`/http.${pool}`)).text
  }

  #sendGrpc(pool: string): Promise<string> {
    const encode = (message: string) => Buffer.from(message)
    return new Promise((resolve, reject) => {
      this.#grpc.makeUnaryRequest(`/grpc.${pool}/Address`, encode, String, '', (error, address) =>
        error ? reject(error) : resolve(String(address)),
      )
    })
  }

  async #sendTcp(pool: string): Promise<string> {
    const socket = connect(streamPortOf(pool, this.#firstPort), new URL(this.#node.proxy).hostname)
    socket.write('GET / HTTP/1.0\r\n\r\n')
    return (await text(socket)).split('\r\n\r\n')[1] ?? 'closed without a response'
  }
}
