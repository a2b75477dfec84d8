// Requests that are written by hand, as no ordinary client sends them on demand.
import type { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { connect, connectTls } from '../../support/proxy/raw-http.ts'
import type { Case, Way } from './case.ts'
import { pause } from './payload.ts'
import { webPath } from './web-service.ts'

const lastFields = 'Host: test\r\nConnection: close\r\n\r\n'
const poll = `GET ${webPath('poll', 0)} HTTP/1.1\r\n`
const upload = 'POST /django/upload HTTP/1.1\r\n'
const hello = `Content-Length: 5\r\n${lastFields}hello`

export const socketCases: readonly Case[] = [
  { title: 'two requests in one packet', run: pipelined },
  { title: 'a head with a pause of 30 s', isLong: true, run: slowHead },
  { title: 'a TLS handshake that begins after 30 s', isLong: true, run: lateHandshake },
  { title: 'a GET with a body', run: toDjango(`GET /django/upload HTTP/1.1\r\n${hello}`) },
  { title: 'a head of 28 kB', run: toDjango(upload + `X-Token: ${'a'.repeat(7000)}\r\n`.repeat(4) + hello) },
  {
    title: 'a method that no standard defines',
    run: toDjango(`LIST /django/upload HTTP/1.1\r\n${hello}`),
    fails: { troop: { error: /400 Bad Request/, reason: "Node's parser knows a fixed list of methods." } },
  },
  {
    title: 'a control character in a header',
    run: toDjango(`${upload}Cookie: a=\x01\r\n${hello}`),
  },
  {
    title: 'an upload with trailers to Django',
    run: toDjango(`${upload}Transfer-Encoding: chunked\r\n${lastFields}5\r\nhello\r\n0\r\nX-Sum: 1\r\n\r\n`),
    fails: {
      direct: { error: /\n0 bytes/, reason: 'Django takes a body without a length for empty.' },
      troop: {
        error: /\n0 bytes|502 Bad Gateway/,
        reason: 'nginx drops trailers, such as the checksums of S3. Troop keeps them, and they need chunks.',
      },
    },
  },
]

function toDjango(request: string): Case['run'] {
  return async (way) => finish(await connect(way.django), request, /\n5 bytes/)
}

async function pipelined(way: Way): Promise<void> {
  await finish(await connect(way.web), `${poll}Host: test\r\n\r\n${poll}${lastFields}`, /news.*news$/s)
}

async function slowHead(way: Way): Promise<void> {
  const socket = await connect(way.web)
  socket.write(poll)
  await pause(30)
  await finish(socket, lastFields, /news$/)
}

/** A handshake takes that long on a link that loses packets, or while a user unlocks a smart card. */
async function lateHandshake(way: Way): Promise<void> {
  const socket = await connect(way.tls)
  await pause(30)
  expect(socket.readyState).equal('open')
  await finish(await connectTls(way.tls, { socket }), poll + lastFields, /news$/)
}

async function finish(socket: Socket, rest: string, expected: RegExp): Promise<void> {
  socket.write(rest)
  const response = await text(socket)
  expect(response, response).match(expected)
}
