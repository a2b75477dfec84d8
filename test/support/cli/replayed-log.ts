// Runs `troop config replay` in this process.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { expect } from 'chai'
import { type ReadGateway, readGateway } from '../../../src/cli/config/read-gateway.ts'
import { Printer } from '../../../src/cli/printer.ts'
import { replayLog } from '../../../src/cli/replay/replay.ts'
import { loadConfig } from '../../../src/settings/config.ts'

/** @param settings  the text of troop.yml */
export async function readConfiguration(dir: string, content: object, settings = '{}'): Promise<ReadGateway> {
  const path = join(dir, 'troop.yml')
  await writeFile(path, settings)
  const file = {
    name: 'kong.json',
    bytes: Buffer.from(JSON.stringify({ _format_version: '3.0', ...content })),
  }
  const read = await readGateway([file], await loadConfig({ path }), {})
  expect(read.errors.map(({ message }) => message)).to.deep.equal([])
  return read
}

export async function replayed(dir: string, log: string | Uint8Array, files: ReadGateway) {
  await writeFile(join(dir, 'replayed.log'), log)
  const { report, error, print } = await replayLog({ log: 'replayed.log', dir, files })
  const chunks: string[] = []
  const write = (chunk: Buffer, _: unknown, done: () => void) => {
    chunks.push(String(chunk))
    done()
  }
  print(new Printer(new Writable({ write }), true))
  return { report, error, text: chunks.join('') }
}
