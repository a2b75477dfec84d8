// Uploads to tusd that are interrupted and are resumed (https://tus.io/protocols/resumable-upload).
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readFile } from 'node:fs/promises'
import type { Socket } from 'node:net'
import { basename, join } from 'node:path'
import { expect } from 'chai'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { type Case, type Gateway, withServer } from './case.ts'
import { pause } from './payload.ts'

interface Upload {
  readonly url: URL
  readonly file: string
}

const content = randomBytes(16_000_000)
/** More than a node keeps in memory. */
const sentBytes = 12_345_678
const version = { 'tus-resumable': '1.0.0' }
const patchHeaders = { ...version, 'content-type': 'application/offset+octet-stream' }
/** The defaults of tus-js-client. */
const retryDelaysSeconds = [0, 1, 3, 5]

const nginx = { error: /the offset: expected \+?0 /, reason: 'nginx drops an incomplete body.' }

export const tusCases: readonly Case<Gateway>[] = [
  {
    title: 'an upload that resumes where its connection was closed',
    isLong: true,
    fails: { nginx },
    ...withServer(createUpload, async (upload) => {
      await close(await sendPart(upload))
      await pause(8)
      expect(await resume(upload), 'the offset').equal(sentBytes)
    }),
  },
  {
    title: 'an upload that resumes where its connection fell silent',
    isLong: true,
    fails: { nginx },
    ...withServer(createUpload, async (upload) => {
      const socket = await sendPart(upload)
      await pause(20)
      expect(await resume(upload).finally(() => socket.destroy()), 'the offset').equal(sentBytes)
    }),
  },
  {
    // The client can overtake the part that a gateway still holds, and then sends that part again.
    title: 'an upload that is resumed at once',
    ...withServer(createUpload, async (upload) => {
      await close(await sendPart(upload))
      await resume(upload)
    }),
  },
]

async function createUpload({ dir, stack, expose }: Gateway): Promise<Upload> {
  const folder = await mkdtemp(join(dir, 'tus-'))
  const path = `/${basename(folder)}/`
  const server = await ServerProcess.start(join(dir, 'tusd'), (port) => [`127.0.0.1:${port}`, path, folder])
  stack.defer(() => server.stop())
  const { 'HTTP/1.1': origin } = await expose(path, server.port)
  const headers = { ...version, 'upload-length': String(content.length) }
  const created = await fetch(origin + path, { method: 'POST', headers })
  const url = new URL(String(created.headers.get('location')))
  expect(url.origin).equal(origin)
  return { url, file: join(folder, basename(url.pathname)) }
}

async function sendPart({ url }: Upload): Promise<Socket> {
  const socket = await connect(Number(url.port))
  const headers = { ...patchHeaders, host: url.host, 'upload-offset': 0, 'content-length': content.length }
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  socket.write(`PATCH ${url.pathname} HTTP/1.1\r\n${lines.join('')}\r\n`)
  await new Promise((resolve) => socket.write(content.subarray(0, sentBytes), resolve))
  return socket.resume()
}

async function close(socket: Socket): Promise<void> {
  await once(socket.end(), 'finish')
  socket.destroy()
}

/** Completes the upload, and returns the offset at which it resumed. */
async function resume({ url, file }: Upload): Promise<number> {
  const outcomes: unknown[] = []
  for (const seconds of retryDelaysSeconds) {
    await pause(seconds)
    const known = await fetch(url, { method: 'HEAD', headers: version })
    const offset = Number(known.headers.get('upload-offset'))
    const headers = { ...patchHeaders, 'upload-offset': String(offset) }
    const sent = fetch(url, { method: 'PATCH', headers, body: content.subarray(offset) })
    outcomes.push(await sent.then(({ status }) => status, String))
    if (outcomes.at(-1) !== 204) continue
    expect(content.equals(await readFile(file)), 'the stored file is equal').equal(true)
    return offset
  }
  throw new Error(`the upload was not resumed: ${outcomes.join(', ')}`)
}
