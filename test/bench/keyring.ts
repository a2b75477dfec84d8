// What a keyring costs: the CPU time of a node with one beside that of a node without (`--only costs`), and
// how long an activation stops writes (`--only pause`).
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { durable, testServer } from '../support/datastore/postgres.ts'
import { markdownTable } from '../support/measure.ts'
import { bundleProgram, troopProgram } from '../support/node/bundle.ts'
import type { BenchOptions } from './bench.ts'
import { measureCosts } from './keyring/costs.ts'
import { measurePauses } from './keyring/pause.ts'

export async function bench(options: BenchOptions): Promise<string> {
  await using releases = new AsyncDisposableStack()
  // The default of Postgres. Tests have less.
  const server = await testServer({ ...durable, shared_buffers: '128MB' })
  releases.defer(() => server.remove())
  const dir = await mkdtemp(join(tmpdir(), 'troop-bundle-'))
  releases.defer(() => rm(dir, { recursive: true }))
  // A start from the sources takes much longer, which would hide the share of the keyring.
  const [program = troopProgram] = options.toy ? [] : Object.values(await bundleProgram(dir))

  const tables: string[] = []
  for (const [name, measure] of Object.entries({ costs: measureCosts, pause: measurePauses }))
    if (options.only?.includes(name) ?? true)
      tables.push(markdownTable(await measure(server, program, options)))
  return tables.join('\n\n')
}
