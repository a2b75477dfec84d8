// The memory of the embedded Postgres for a node without an external database.
import { chmod, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import { markdownTable } from '../../support/measure.ts'
import { type DatastoreAddress, type Launch, NodeProcess } from '../../support/node/node-process.ts'
import { childrenOf, memoryOf } from '../../support/usage.ts'
import { temporaryDirectory } from '../everyday/stage.ts'
import { create } from '../everyday/troop.ts'
import { inMb } from './footprint.ts'

/** The servers run one after the other, since they would share the pages of their programs. */
export async function measureEmbedded(
  entrants: ReadonlyMap<string, Launch>,
  restMs: number,
): Promise<string> {
  const rows = [['The embedded Postgres', 'Processes', 'MB, as PSS / anonymous']]
  for (const [name, how] of entrants) {
    await using releases = new AsyncDisposableStack()
    const dir = await temporaryDirectory(releases)
    // Under root, the server has an account of its own.
    await chmod(dir, 0o755)
    const node = await NodeProcess.start({} as DatastoreAddress, { postgres: { embedded_dir: dir } }, how)
    releases.defer(async () => {
      node.signal('SIGTERM')
      await node.ended()
      await node.remove()
    })
    for (let i = 0; i < 100; i++) await create(node, '/services', { name: `shop-${i}`, host: 'shop.test' })
    await systemClock.sleep(restMs)
    const pid = Number.parseInt(await readFile(join(dir, 'data', 'postmaster.pid'), 'utf8'), 10)
    rows.push([name, String(1 + (await childrenOf(pid)).length), inMb(await memoryOf(pid))])
  }
  return markdownTable(rows)
}
