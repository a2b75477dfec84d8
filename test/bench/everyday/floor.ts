// A lower bound: the least that a proxy in Node must do for traffic over HTTP/1.1, with Node's built-in
// modules: `node floor.ts <traffic> <port> <upstream port>`. It has no routes, time limits or error
// handling, adds no X-Forwarded headers, and relies on how the load and the upstreams write their messages.
import { createPublicKey, verify } from 'node:crypto'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { systemClock } from '../../../src/base/clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { callers, publicKey } from './callers.ts'
import { headEnd } from './head-reader.ts'
import { hasTls, trafficOf } from './traffic.ts'

const [id = '', port, upstreamPort] = process.argv.slice(2)
const traffic = trafficOf(id)
const tls = { cert: certificate, key: certificateKey, noDelay: true }
const idle: Socket[] = []
const ignore = () => {}

function createFloor(): Server {
  if (!hasTls(traffic)) return createServer({ noDelay: true }, relay)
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

createFloor().listen(Number(port), '127.0.0.1')
