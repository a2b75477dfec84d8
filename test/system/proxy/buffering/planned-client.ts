// A client that follows a plan (plan.ts). It keeps its connections, so that a stray byte spoils a later
// exchange.
import { once } from 'node:events'
import http from 'node:http'
import { type ClientHttp2Session, connect } from 'node:http2'
import https from 'node:https'
import { PassThrough, pipeline, type Readable, type Writable } from 'node:stream'
import type { NodeProcess } from '../../../support/node/node-process.ts'
import type { Plan } from './plan.ts'
import { headersOf, type Reception, readBody, sendBody } from './seeded-body.ts'

export interface Outcome {
  /** A string is the error that occurred instead of a response. */
  readonly status: number | string
  readonly download?: Reception
}

interface OpenRequest {
  readonly upload: Writable
  readonly response: Promise<{ status: number; body: Readable }>
}

/** The node generates its own certificate. */
const agentOptions = { keepAlive: true, rejectUnauthorized: false }

export class PlannedClient {
  readonly #node: NodeProcess
  readonly #plainAgent = new http.Agent(agentOptions)
  readonly #secureAgent = new https.Agent(agentOptions)
  readonly #session: ClientHttp2Session

  constructor(node: NodeProcess) {
    this.#node = node
    this.#session = connect(node.proxy, { maxSessionMemory: 1000 }).on('error', () => {})
  }

  [Symbol.dispose](): void {
    for (const connections of [this.#plainAgent, this.#secureAgent, this.#session]) connections.destroy()
  }

  async exchange(plan: Plan): Promise<Outcome> {
    const aborter = new AbortController()
    const { upload, response } = this.open(plan, aborter.signal)
    const abortsUpload = plan.mishap === 'the client aborts its upload'
    const sent = sendBody(upload, plan.request, abortsUpload ? plan.request.mishapAt : undefined)
    void sent.then(() => (abortsUpload ? aborter.abort() : upload.end()))
    const { status, body } = await response.catch((error) => ({ status: String(error), body: undefined }))
    const bytesMax = plan.mishap === 'the client aborts its download' ? plan.response.mishapAt : undefined
    const download = body && status === 200 ? await readBody(body, plan.response, bytesMax) : undefined
    if (!download?.hasEnded) aborter.abort()
    return download ? { status, download } : { status }
  }

  open(plan: Plan, signal: AbortSignal): OpenRequest {
    const { method, protocol } = plan
    const path = `/${plan.route}`
    const offset = plan.isResumable ? { 'upload-offset': '0' } : {}
    const headers = { ...headersOf(plan.request), ...offset, 'x-plan': JSON.stringify(plan) }
    if (protocol === 'HTTP/2') {
      const upload = this.#session.request({ ':method': method, ':path': path, ...headers }, { signal })
      // Node reports a premature close to a reader that begins after the last frame.
      const body = pipeline(upload, new PassThrough(), () => {})
      return {
        upload,
        response: once(upload, 'response').then(([head]) => ({ status: head[':status'], body })),
      }
    }
    const options = { method, path, headers, signal }
    const upload =
      protocol === 'HTTP/1.1'
        ? http.request(this.#node.proxy, { ...options, agent: this.#plainAgent })
        : https.request(`https://127.0.0.1:${this.#node.tlsPort}`, { ...options, agent: this.#secureAgent })
    upload.on('error', () => {}).on('socket', ignoreErrors)
    return {
      upload,
      response: once(upload, 'response').then(([body]) => ({ status: body.statusCode, body })),
    }
  }
}

/** Node leaves a socket without a listener if its request is aborted after a complete response. */
function ignoreErrors(socket: Writable): void {
  socket.off('error', ignore).on('error', ignore)
}

function ignore(): void {}
