// The least that a proxy in Node must do for a kind of traffic, with the plain means of Node:
// `node floor.ts <traffic> <port> <upstream port> <log file>`. It has no routes, time limits or error
// handling, adds no X-Forwarded headers, and relies on how the load and the upstreams write their messages.
import { createPublicKey, verify } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import * as http2 from 'node:http2'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { systemClock } from '../../../src/base/clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { callers, publicKey } from './callers.ts'
import { contentLengthOf, headEnd } from './head-reader.ts'
import { apiKey, origin, trafficOf } from './traffic.ts'

const [id = '', port, upstreamPort, logPath = ''] = process.argv.slice(2)
const traffic = trafficOf(id)
const tls = { cert: certificate, key: certificateKey, noDelay: true }
const idle: Socket[] = []
const ignore = () => {}

function createFloor(): Server {
  if (traffic.protocol === 'http') return createServer({ noDelay: true }, relay)
  if (traffic.protocol === 'grpc') return http2.createSecureServer(tls).on('stream', grpcRelay())
  if (traffic.protocol === 'http2')
    return http2.createSecureServer(tls).on('stream', traffic.hasPlugins ? withPlugins() : forward)
  return createTlsServer(tls, traffic.isClosing ? relayOnce : traffic.hasTokens ? verifyingRelay() : relay)
}

function connectUpstream(): Socket {
  return connect({ host: '127.0.0.1', port: Number(upstreamPort), noDelay: true }).on('error', ignore)
}

function relay(client: Socket): void {
  client.on('error', ignore).pipe(connectUpstream()).pipe(client)
}

/** The upstream connection outlasts that of the client, as in the other proxies. */
function relayOnce(client: Socket): void {
  const upstream = idle.pop() ?? connectUpstream()
  client.on('data', (head) => upstream.write(String(head).replace('\r\nconnection: close', '')))
  client.on('error', ignore).on('close', () => idle.push(upstream.unpipe(client)))
  upstream.pipe(client)
}

function verifyingRelay(): (client: Socket) => void {
  const key = createPublicKey(publicKey)
  const known = new Set(callers)
  const isValid = (head: string) => {
    const [, header, payload = '', signature = ''] = /Bearer ([\w-]+)\.([\w-]+)\.([\w-]+)/.exec(head) ?? []
    const { iss, exp } = JSON.parse(String(Buffer.from(payload, 'base64url')))
    if (!known.has(iss) || exp * 1000 < systemClock.now()) return false
    return verify('sha256', Buffer.from(`${header}.${payload}`), key, Buffer.from(signature, 'base64url'))
  }
  const refusal = `HTTP/1.1 401 Unauthorized\r\ncontent-length: 0${headEnd}`
  return (client) => {
    const upstream = connectUpstream()
    client.on('data', (head) => (isValid(String(head)) ? upstream.write(head) : client.end(refusal)))
    upstream.pipe(client.on('error', ignore))
  }
}

type OnStream = (stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders) => void

/** Passes an HTTP/2 request on as HTTP/1.1. */
function forward(stream: http2.ServerHttp2Stream, headers: http2.IncomingHttpHeaders): void {
  const upstream = idle.pop() ?? connectUpstream()
  let request = `${headers[':method']} ${headers[':path']} HTTP/1.1\r\nhost: ${headers[':authority']}`
  for (const name in headers) if (name[0] !== ':') request += `\r\n${name}: ${headers[name]}`
  upstream.write(request + headEnd, 'latin1')
  stream.on('error', ignore)
  upstream.once('data', (response: Buffer) => {
    const head = response.toString('latin1', 0, response.indexOf(headEnd))
    const fields: http2.OutgoingHttpHeaders = { ':status': Number(head.slice(9, 12)) }
    for (const [, name = '', value] of head.matchAll(/\n(?!Connection)([^:]+): (.*)/g))
      fields[name.toLowerCase()] = value
    if (traffic.hasPlugins) fields['access-control-allow-origin'] = origin
    idle.push(upstream)
    if (stream.destroyed) return
    stream.respond(fields)
    stream.end(response.subarray(-contentLengthOf(head)))
  })
}

/** One counter stands for the rate limit and the metrics. A line of the log has the fields of nginx's. */
function withPlugins(): OnStream {
  const consumers = new Map([[apiKey, { name: 'anna', requests: 0 }]])
  const log = createWriteStream(logPath)
  const lines: string[] = []
  setInterval(() => lines.length > 0 && log.write(lines.splice(0).join('')), 20)
  return (stream, headers) => {
    const consumer = consumers.get(headers.apikey as string)
    if (consumer === undefined) return stream.respond({ ':status': 401 }, { endStream: true })
    const [time, client] = [systemClock.now(), stream.session?.socket.remoteAddress]
    consumer.requests++
    forward(stream, headers)
    stream.on('close', () => {
      const { ':path': path, 'user-agent': agent, referer } = headers
      const { ':status': status, 'content-length': bytes } = stream.sentHeaders ?? {}
      const ms = systemClock.now() - time
      const record = { time, client, path, status, bytes, ms, upstreamPort, consumer, agent, referer }
      lines.push(`${JSON.stringify(record)}\n`)
    })
  }
}

function grpcRelay(): OnStream {
  const session = http2.connect(`http://127.0.0.1:${upstreamPort}`)
  return (stream, headers) => {
    const call = session.request(headers)
    let trailers = {}
    call.on('response', (fields) => stream.respond(fields, { waitForTrailers: true }))
    call.on('trailers', (fields) => {
      trailers = fields
    })
    stream.on('wantTrailers', () => stream.sendTrailers(trailers))
    stream.on('error', ignore).pipe(call).pipe(stream)
  }
}

createFloor().listen(Number(port), '127.0.0.1')
