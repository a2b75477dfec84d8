// Requests of Node's clients to the web service and to Django.
import { once } from 'node:events'
import type { OutgoingHttpHeaders } from 'node:http'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { type Case, longSeconds } from './case.ts'
import { type HttpClient, type RequestOptions, type Traffic, using } from './http-client.ts'
import {
  atOnce,
  burst,
  megabytes,
  type Payload,
  pause,
  readSlowly,
  summarize,
  summaryOf,
  trickle,
} from './payload.ts'
import { webPath } from './web-service.ts'

interface HttpCase extends Omit<Case, 'run'> {
  readonly traffic: Traffic
}

const web = webPath('upload')
const django = '/django/upload'

const webTraffic = [
  quick('300 long polls at once', times(300, poll(0.5))),
  quick('the first events of 120 streams that stay open', subscribers(120)),
  quick('a download of 10 MB', download(megabytes(10))),
  quick('an upload of 10 MB', sizedUpload(web, megabytes(10))),
  quick('an upload of 10 MB without a length', upload(web, megabytes(10))),
  quick('the early refusal of an upload', rejectedUpload),
  quick('a cookie of 7 kB', header('cookie', `session=${'a'.repeat(7000)}`)),

  long('long polls of 30 s each', pollInTurn),
  long('an event stream with an event each 30 s', events(trickle({ everySeconds: 30 }))),
  long('an upload of 50 bytes a second', sizedUpload(web, trickle({ bytes: 50 }))),
  long('an upload without a length, with a line each 30 s', upload(web, trickle({ everySeconds: 30 }))),
  long(
    'an upload that the service reads at 300 kB a second',
    upload(webPath('upload', 300_000), megabytes(20)),
  ),
  long('a download that is read at 200 kB a second', slowDownload(megabytes(20), 200_000)),
  long('a download that is paused for 40 s', download(megabytes(20), 40)),
]

const http1Traffic = [
  quick('an upload that waits for 100 Continue', sizedUpload(web, megabytes(1), { expect: '100-continue' })),
]

const smallWindowTraffic = [
  long('a download that is read at 100 bytes a second', slowDownload(burst(200, 1000), 100)),
]

const http2Traffic = [
  quick('150 cookies, each in a field of its own', cookies(150)),
  long('a request on a connection that was idle for 66 s', afterIdling(66)),
]

const needsLength = {
  direct: {
    error: /'0 bytes|hang up|aborted|EPIPE|ECONNRESET/,
    reason: 'Django takes a body without a length for empty.',
  },
}

const workerTimeout = {
  direct: {
    error: /hang up|EPIPE|ECONNRESET|status 500/,
    reason: 'gunicorn ends a worker after 30 s on a request.',
  },
}

const djangoTraffic = [
  quick('an upload of 50 MB', sizedUpload(django, megabytes(50))),
  quick('a chunked upload of 1 kB', upload(django, burst(10, 100)), needsLength),
  quick('a chunked upload of 30 MB', upload(django, megabytes(30)), needsLength),
  quick('ten chunked uploads of 4 MB at once', times(10, upload(django, megabytes(4))), needsLength),
  long('a chunked upload of 1 kB a second', upload(django, trickle({ bytes: 1000 })), needsLength),
  long(
    'an upload of 1 kB a second, with a length',
    sizedUpload(django, trickle({ bytes: 1000 })),
    workerTimeout,
  ),
]

export const http1Cases = casesOf('HTTP/1.1', [...webTraffic, ...http1Traffic])
export const http2Cases = [
  ...casesOf('HTTP/2', [...webTraffic, ...http2Traffic]),
  ...casesOf('HTTP/2 with a small window', smallWindowTraffic),
]
export const haproxyCases = casesOf('HTTP/2 from HAProxy', webTraffic)
export const djangoCases = casesOf('Django', djangoTraffic)

function quick(title: string, traffic: Traffic, fails: Case['fails'] = {}): HttpCase {
  return { title, traffic, fails }
}

function long(...parameters: Parameters<typeof quick>): HttpCase {
  return { ...quick(...parameters), isLong: true }
}

function casesOf(client: Parameters<typeof using>[0], rows: readonly HttpCase[]): Case[] {
  return rows.map(({ traffic, ...row }) => ({ ...row, run: using(client, traffic) }))
}

function times(count: number, traffic: Traffic): Traffic {
  return (client) => atOnce(count, () => traffic(client))
}

function poll(seconds: number): Traffic {
  return async (client) => expect(await text(await bodyOf(client, webPath('poll', seconds)))).equal('news')
}

async function pollInTurn(client: HttpClient): Promise<void> {
  for (let i = 0; i < longSeconds / 30; i++) await poll(30)(client)
}

function afterIdling(seconds: number): Traffic {
  return async (client) => {
    await poll(0)(client)
    await pause(seconds)
    await poll(0)(client)
  }
}

async function subscribe(client: HttpClient): Promise<Readable> {
  const body = await bodyOf(client, webPath('subscribe'))
  expect(String(await once(body, 'data'))).equal('data: hello\n\n')
  return body
}

function subscribers(count: number): Traffic {
  return async (client) => {
    const bodies = await atOnce(count, () => subscribe(client))
    expect(bodies.filter((body) => !body.destroyed).length, 'open streams').equal(count)
  }
}

function events(payload: Payload): Traffic {
  return async (client) => receive(await bodyOf(client, webPath('events', payload)), payload)
}

function download(payload: Payload, pauseSeconds = 0): Traffic {
  return async (client) => {
    const body = await bodyOf(client, webPath('download', payload))
    await pause(pauseSeconds)
    await receive(body, payload)
  }
}

function slowDownload(payload: Payload, bytesPerSecond: number): Traffic {
  return async (client) =>
    receive(readSlowly(await bodyOf(client, webPath('download', payload)), bytesPerSecond), payload)
}

function sizedUpload(path: string, payload: Payload, headers: OutgoingHttpHeaders = {}): Traffic {
  return upload(path, payload, { ...headers, 'content-length': payload.count * payload.bytes })
}

function upload(path: string, payload: Payload, headers: OutgoingHttpHeaders = {}): Traffic {
  return async (client) =>
    expect(await text(await bodyOf(client, path, { payload, headers }))).equal(await summaryOf(payload))
}

async function rejectedUpload(client: HttpClient): Promise<void> {
  const payload = trickle({ bytes: 1000, everySeconds: 0.1, forSeconds: 1 })
  const { status, body } = await client.send(webPath('refuse'), {
    payload,
    headers: { 'content-length': 10_000 },
  })
  expect(`${status} ${await once(body, 'data')}`).equal('403 no uploads')
}

function cookies(count: number): Traffic {
  return header('cookie', ...Array.from({ length: count }, (_, i) => `cookie${i}=${'a'.repeat(120)}`))
}

function header(name: string, ...values: string[]): Traffic {
  return async (client) => {
    const body = await bodyOf(client, webPath('header', name), { headers: { [name]: values } })
    expect(await text(body)).equal(values.join('; '))
  }
}

async function receive(body: AsyncIterable<Buffer>, payload: Payload): Promise<void> {
  expect(await summarize(body)).equal(await summaryOf(payload))
}

async function bodyOf(client: HttpClient, path: string, options?: RequestOptions): Promise<Readable> {
  const { status, body } = await client.send(path, options)
  if (status !== 200) throw new Error(`the response has status ${status}`)
  return body
}
