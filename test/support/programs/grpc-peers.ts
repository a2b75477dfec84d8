// Runs gRPC's own libraries as clients and servers. Their programs are in test/clients/programs, and their
// messages are plain bytes.
//
// Without arguments, a program is a client with one channel for each port. It starts a call with one message
// for each line of its input, `NAME PORT PATH DEADLINE_MS MESSAGE_BYTES METADATA_BYTES`. It prints `NAME
// message` for each message of the response, and `NAME CODE DETAILS` at the end.
//
// With `PORT usual` or `PORT strict`, the programs in Go and Java are servers that echo `/test.Echo/both`.
// With the metadata `failure-bytes`, a call ends with ABORTED and a text of that length. A strict server
// allows two calls on a connection, and retires each connection after a second.
//
// After `.ci/release languages` has installed the jars of grpc-java, run a test by itself with:
//   export TEST_GRPC_JARS=$PWD/node_modules/.cache/programs/grpc-java
import { type ChildProcessByStdio, spawn } from 'node:child_process'
import { EventEmitter } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable, Writable } from 'node:stream'
import { status } from '@grpc/grpc-js'
import { root } from '../sources.ts'
import { inTime, lastLines, nextEvent } from '../wait.ts'
import { buildGoProgram } from './go-program.ts'
import { requireProgram, skipWithout } from './program.ts'
import { requirePython } from './python.ts'

export const grpcLibraries = ['grpc-go', 'grpc-java', 'grpc-js', 'grpcio'] as const
export type GrpcLibrary = (typeof grpcLibraries)[number]
export type GrpcCode = keyof typeof status
export type PeerCommand = readonly [program: string, ...args: string[]]

export interface PeerCall {
  readonly deadlineMs?: number
  readonly messageBytes?: number
  readonly metadataBytes?: number
  readonly onMessage?: () => void
}

export interface CallEnd {
  readonly code: GrpcCode
  readonly details: string
}

const programs = join(root, 'test', 'clients', 'programs')

/**
 * Skips the tests of `context` if the library is missing.
 * @param folder  where to put the built program and temporary files
 */
export async function peerCommand(
  context: Mocha.Context,
  library: GrpcLibrary,
  folder: string,
): Promise<PeerCommand> {
  if (library === 'grpc-js') return [process.execPath, join(programs, 'grpc-peer.ts')]
  if (library === 'grpcio') return [requirePython(context, 'grpc'), join(programs, 'grpc_peer.py')]
  if (library === 'grpc-go') return [await buildGoProgram(requireProgram(context, 'go'), library, folder)]
  const jars = process.env.TEST_GRPC_JARS ?? skipWithout(context, 'TEST_GRPC_JARS')
  // The optimizing compiler would only slow the start.
  const options = ['-XX:TieredStopAtLevel=1', '-XX:-UsePerfData', `-Djava.io.tmpdir=${folder}`]
  return [
    requireProgram(context, 'java'),
    ...options,
    '-cp',
    join(jars, '*'),
    join(programs, library, 'GrpcPeer.java'),
  ]
}

export class PeerClient {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>
  /** Emits the words of each line under the name of its call. */
  readonly #lines = new EventEmitter()
  #errors = ''
  #calls = 0

  constructor([program, ...args]: PeerCommand) {
    this.#child = spawn(program, args)
    this.#child.stderr.on('data', (text) => {
      this.#errors += text
    })
    this.#child.on('exit', (code, signal) => {
      this.#errors += `The client has ended with ${signal ?? code}.`
    })
    createInterface(this.#child.stdout).on('line', (line) => {
      const [name = '', ...words] = line.split(' ')
      this.#lines.emit(name, words)
    })
  }

  call(port: number, path: string, call: PeerCall = {}): Promise<CallEnd> {
    const { deadlineMs = 600_000, messageBytes = 1, metadataBytes = 1, onMessage } = call
    const name = String(this.#calls++)
    this.#child.stdin.write(`${name} ${port} ${path} ${deadlineMs} ${messageBytes} ${metadataBytes}\n`)
    const ended = new Promise<CallEnd>((resolve) =>
      this.#lines.on(name, ([first, ...details]: string[]) => {
        if (first === 'message') onMessage?.()
        else resolve({ code: status[Number(first)] as GrpcCode, details: details.join(' ') })
      }),
    )
    return inTime(ended, `the end of the call ${path}`, () => lastLines(this.#errors))
  }

  async stop(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await nextEvent(this.#child, 'exit')
  }
}
