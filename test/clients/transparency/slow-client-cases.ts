// A slow curl and a bystander (a second client with small requests) share a gunicorn with its defaults: one
// worker, which serves one request at a time and is killed after 30 s on one request. Each transfer takes
// longer than that.
import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { ServerProcess } from '../../support/programs/server-process.ts'
import { type Case, type Origins, type PythonWay, withServer } from './case.ts'
import { megabytes, pause, piecesOf, summarize, summaryOf } from './payload.ts'

interface Gunicorn {
  readonly origins: Origins
  readonly path: string
  stop(): Promise<void>
  readonly stack: AsyncDisposableStack
}

/** @param curl  starts curl with the URL, and returns its output */
type Transfer = (curl: (flags: readonly string[], input?: AsyncIterable<Buffer>) => Readable) => Promise<void>

/** Longer than the default of `proxy.upload_pause` and the bystander's timeout together. */
const stallSeconds = 40
const patienceSeconds = 20
const uploaded = megabytes(4)
/** The buffers of two sockets can take 36 MB. */
const downloaded = megabytes(60)

const bystanderWaits = /the bystander has waited/
const direct = { error: bystanderWaits, reason: 'The only worker waits for the slow client.' }

export const slowClientCases: readonly Case<PythonWay>[] = [
  beside('an upload of 100 kB a second', 'HTTP/1.1', upload({ rate: '100k' })),
  beside('an upload of 100 kB a second', 'HTTP/2', upload({ rate: '100k' })),
  beside('a download of 1 MB a second', 'HTTP/1.1', download({ rate: '1m' })),
  beside('a stalled download', 'HTTP/2', download({ pauseSeconds: stallSeconds })),
  beside('a stalled upload', 'HTTP/1.1', upload({ pauseSeconds: stallSeconds })),
]

function beside(title: string, protocol: keyof Origins, transfer: Transfer): Case<PythonWay> {
  const traffic = ({ origins, path, stop, stack }: Gunicorn) => {
    const ended = transfer((flags, input) => {
      const curl = spawn('curl', ['--silent', '--insecure', ...flags, origins[protocol] + path])
      stack.defer(() => void curl.kill())
      Readable.from(input ?? []).pipe(curl.stdin.on('error', () => {}))
      return curl.stdout
    })
    return standBy(origins['HTTP/1.1'] + path, ended).finally(stop)
  }
  return {
    title: `a bystander and ${title}, over ${protocol}`,
    isLong: true,
    fails: { direct },
    ...withServer(startGunicorn, traffic),
  }
}

async function startGunicorn({ python, stack, expose }: PythonWay): Promise<Gunicorn> {
  const server = await ServerProcess.start(python, (port) => [
    '-Bm',
    'gunicorn',
    `--bind=127.0.0.1:${port}`,
    `--chdir=${join(import.meta.dirname, '..', 'programs')}`,
    'wsgi_app',
  ])
  const stop = () => server.stop('SIGINT')
  stack.defer(stop)
  const path = `/wsgi/${server.port}/`
  return { origins: await expose(path, server.port), path, stop, stack }
}

/** Sends a small request each second until the transfer has ended. */
async function standBy(url: string, transfer: Promise<void>): Promise<void> {
  const hasEnded = transfer.then(() => true)
  while (!(await Promise.race([hasEnded, pause(1)]))) {
    const served = fetch(`${url}?count=2&bytes=2`).then((response) => response.text())
    const late = pause(patienceSeconds).then(() => `the bystander has waited ${patienceSeconds} s`)
    expect(await Promise.race([served, late])).equal('0 1 ')
  }
}

/** A rate of 0 is no limit. The pause comes after the first piece. */
function upload({ rate = '0', pauseSeconds = 0 }): Transfer {
  return async (curl) => {
    const sized = ['-H', 'Transfer-Encoding:', '-H', `Content-Length: ${uploaded.count * uploaded.bytes}`]
    const input = withPause(piecesOf(uploaded), pauseSeconds)
    const output = curl([...sized, '--limit-rate', rate, '--upload-file', '-'], input)
    expect(await text(output)).equal(await summaryOf(uploaded))
  }
}

function download({ rate = '0', pauseSeconds = 0 }): Transfer {
  return async (curl) => {
    const query = `count=${downloaded.count}&bytes=${downloaded.bytes}`
    const output = curl(['--limit-rate', rate, '--get', '--data', query])
    expect(await summarize(withPause(output, pauseSeconds))).equal(await summaryOf(downloaded))
  }
}

async function* withPause(pieces: AsyncIterable<Buffer>, seconds: number): AsyncGenerator<Buffer> {
  let paused: Promise<void> | undefined
  for await (const piece of pieces) {
    yield piece
    paused ??= pause(seconds)
    await paused
  }
}
