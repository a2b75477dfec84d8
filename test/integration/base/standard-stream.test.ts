// Lines on the standard output of a process, for each kind of output. Standard error goes to the same
// reader.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, openSync } from 'node:fs'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect } from 'chai'
import { requestLines, rounds } from '../../support/base/line-writing.ts'
import { findProgram } from '../../support/programs/program.ts'
import { runProgram } from '../../support/programs/run-program.ts'
import { until } from '../../support/wait.ts'

const program = `'${process.execPath}' '${join(import.meta.dirname, '../../support/base/line-writing.ts')}'`
const nobody = 65534

describe('lines on standard output', function () {
  this.timeout(120_000)
  let directory: string

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), 'troop-output-'))
  })

  afterEach(() => rm(directory, { recursive: true, force: true }))

  /** @param output  a descriptor, or `pipe`, for which Node makes a socket */
  function launch(command: string, output: number | 'pipe') {
    const child = spawn('sh', ['-c', `exec ${command} 2>&1`], { stdio: ['pipe', output, 'inherit', 'pipe'] })
    if (output !== 'pipe') closeSync(output)
    let told = ''
    const reports = (child.stdio[3] as Readable).on('data', (chunk) => {
      told += chunk
    })
    const ended = Promise.all([once(child, 'exit'), once(reports, 'end')])
    return {
      stdout: child.stdout as Readable,
      queued: () => until(() => told.includes('queued')),
      /** Size of the output file before the first iteration of the event loop. */
      writtenAtOnce: () => Number(/written (\d+)/.exec(told)?.[1]),
      /** Resolves with the number of dropped lines. */
      async ended(): Promise<number> {
        expect((await ended)[0][0], 'exit code').equal(0)
        return [...told.matchAll(/dropped (\d+)/g)].reduce((sum, [, lines]) => sum + Number(lines), 0)
      },
    }
  }

  async function openPipe(): Promise<{ reader: number; writer: number }> {
    const path = join(directory, 'pipe')
    await runProgram('mkfifo', '-m', '600', path)
    return { reader: openSync(path, constants.O_RDONLY | constants.O_NONBLOCK), writer: openSync(path, 'w') }
  }

  const read = (fd: number) => text(new Socket({ fd, writable: false }))

  const allLines = Array.from({ length: rounds }, () => [...requestLines, 'own']).flat()

  function linesOf(output: string): string[] {
    const lines = output.trimEnd().split(/\r?\n/)
    return lines.map((line) => (line.startsWith('{') ? JSON.parse(line).msg : line))
  }

  const expectAllLines = (output: string) => expect(linesOf(output)).deep.equal(allLines)

  it('stay intact on a pipe that is read late, also if it belongs to another user @slow', async () => {
    const { reader, writer } = await openPipe()
    const child = launch(`${program} wait ${process.getuid?.() === 0 ? nobody : ''}`, writer)
    await child.queued()
    expectAllLines(await read(reader))
    expect(await child.ended()).equal(0)
  })

  it('stay intact on a socket that is read late, as under systemd @slow', async () => {
    const child = launch(`${program} wait`, 'pipe')
    await child.queued()
    expectAllLines(await text(child.stdout))
    expect(await child.ended()).equal(0)
  })

  it('stay intact on a terminal that is read late @slow', async function () {
    if (process.platform !== 'linux' || !findProgram('script')) this.skip()
    const { reader, writer } = await openPipe()
    const child = launch(`script -qec "${program} wait" /dev/null`, writer)
    await child.queued()
    expectAllLines(await read(reader))
    expect(await child.ended()).equal(0)
  })

  it('are written to a file without waiting, and do not overwrite each other if it was not opened for appending', async () => {
    const path = join(directory, 'output')
    const child = launch(`${program} wait`, openSync(path, 'w'))
    expect(await child.ended()).equal(0)
    const output = await readFile(path, 'utf8')
    expect(linesOf(output).sort()).deep.equal(allLines.toSorted())
    expect(child.writtenAtOnce()).below(output.length / 2)
  })

  it('do not delay shutdown if they are never read, and are counted as dropped @slow', async () => {
    const { reader, writer } = await openPipe()
    const dropped = await launch(`${program} stop`, writer).ended()
    const begun = (await read(reader)).split('\n').filter((line) => line.startsWith('r'))
    expect(dropped).above(0)
    expect(dropped + begun.length).equal(rounds * requestLines.length)
  })

  it('are counted as dropped if the reader has disconnected @slow', async () => {
    const { reader, writer } = await openPipe()
    closeSync(reader)
    expect(await launch(`${program} stop`, writer).ended()).equal(rounds * requestLines.length)
  })
})
