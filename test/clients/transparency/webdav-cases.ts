// Uploads to Go's WebDAV server that are abandoned and then repeated (RFC 9110, 9.2.2). The server writes in
// place, so a first attempt that arrives after the second one destroys the file.
import { randomBytes } from 'node:crypto'
import { mkdtemp, readFile } from 'node:fs/promises'
import { request } from 'node:http'
import { basename, join } from 'node:path'
import type { Writable } from 'node:stream'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { openHttp2 } from '../../support/proxy/http2-client.ts'
import { type Case, type Gateway, type Origins, withServer } from './case.ts'
import { pause } from './payload.ts'

interface Variant {
  readonly protocol?: keyof Origins
  readonly headers?: Readonly<Record<string, string>>
  /** The first try goes through another node, which has these settings. */
  readonly settings?: JsonObject
  /** The connection of the first try closes after the second one. Otherwise it stays silent. */
  readonly closes?: true
  /** The time after which the file is read. */
  readonly seconds?: number
}

const content = randomBytes(4_000_000)
const sentBytes = 1_500_000
/** Longer than the default of `proxy.upload_pause`. */
const pausedSeconds = 15
/** By this time, the first try has got its 408. */
const timedOutSeconds = 80
const length = { 'content-length': String(content.length) }
const range = { 'content-range': `bytes 0-${content.length - 1}/${content.length}` }

const locked = {
  error: /the retry: expected 423 /,
  reason: 'The first try still holds the lock of the file.',
}
const streamed = { error: /the requests: expected 1 /, reason: 'Nothing holds the request back.' }

export const webdavCases: readonly Case<Gateway>[] = [
  repeated('fell silent', {}),
  repeated('closed late', { closes: true }),
  repeated('fell silent at another node', { settings: {} }),
  repeated('fell silent over HTTP/2', { protocol: 'HTTP/2' }),
  repeated('closed late over HTTP/2', { protocol: 'HTTP/2', closes: true }),
  repeated('had Content-Range', { headers: { ...length, ...range } }),
  repeated('had no length', { headers: {}, closes: true }),
  repeated('timed out with an upload_pause of 60 s', {
    settings: { proxy: { upload_pause: '60s' } },
    seconds: timedOutSeconds,
  }),
  abandonedPost('HTTP/1.1'),
  abandonedPost('HTTP/2'),
]

function repeated(title: string, variant: Variant): Case<Gateway> {
  const { protocol = 'HTTP/1.1', headers = length, settings, closes, seconds = pausedSeconds } = variant
  const start = async ({ dir, stack, expose }: Gateway) => {
    const folder = await mkdtemp(join(dir, 'dav-'))
    const path = `/${basename(folder)}/`
    const server = await ServerProcess.start(join(dir, 'webdav'), (port) => [
      `127.0.0.1:${port}`,
      path,
      folder,
    ])
    stack.defer(() => server.stop())
    const second = await expose(path, server.port)
    const first = settings ? await expose(path, server.port, settings) : second
    return { first, second, path: `${path}file`, file: join(folder, 'file') }
  }
  return {
    title: `a repeated PUT whose first try ${title}`,
    isLong: true,
    fails: { direct: locked },
    ...withServer(start, async ({ first, second, path, file }) => {
      using firstTry = await sendPart(new URL(first[protocol] + path), 'PUT', headers)
      const { status } = await fetch(second['HTTP/1.1'] + path, { method: 'PUT', body: content })
      expect(status, 'the retry').equal(201)
      if (closes) firstTry.dispose()
      await pause(seconds)
      const stored = await readFile(file)
      expect(stored.length, 'the stored bytes').equal(content.length)
      expect(stored.equals(content), 'the stored file is equal').equal(true)
    }),
  }
}

function abandonedPost(protocol: keyof Origins): Case<Gateway> {
  const start = async ({ stack, expose }: Gateway) => {
    const service = stack.adopt(await new Upstream().start(), (service) => service.stop())
    service.answer = (request) => void request.resume()
    const path = `/post-${service.port}/`
    return { service, url: new URL((await expose(path, service.port))[protocol] + path) }
  }
  return {
    title: `an abandoned POST over ${protocol}, of which the service gets nothing`,
    isLong: true,
    fails: { direct: streamed },
    ...withServer(start, async ({ service, url }) => {
      using post = await sendPart(url, 'POST', length)
      await pause(pausedSeconds)
      post.dispose()
      await pause(2)
      expect(service.requests, 'the requests').equal(0)
    }),
  }
}

/** Speaks HTTP/2 if the URL has TLS. Disposing of the result closes the connection. */
async function sendPart(url: URL, method: string, headers: Readonly<Record<string, string>>) {
  const connection = new DisposableStack()
  const session = url.protocol === 'https:' ? openHttp2(Number(url.port)) : undefined
  const body: Writable =
    session?.request({ ':method': method, ':path': url.pathname, ...headers }) ??
    request(url, { method, headers, agent: false })
  connection.defer(() => void (session ?? body).destroy())
  await new Promise((resolve) => body.on('error', () => {}).write(content.subarray(0, sentBytes), resolve))
  // A client needs time to notice that its network is gone.
  await pause(3)
  return connection
}
