// Nodes with a keyring, two workers each and the smallest cache, on a database that SQL has filled.
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { insertWithoutEvents } from '../../support/datastore/insert-without-events.ts'
import { type Columns, idIn, insertNumbered } from '../../support/datastore/numbered-rows.ts'
import type { TestDatabase } from '../../support/datastore/postgres.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { testKey } from '../../support/node/keyring.ts'
import { type Launch, NodeProcess, send } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { applyToAll, untilCurrent, writeToAll } from '../../support/node/remote-planes.ts'
import { eventually } from '../../support/wait.ts'
import { StallingDisk } from '../faults/stalling-disk.ts'
import { programUnderTest } from '../memory/limited-node.ts'

export interface Population {
  /** The entities that are not numbered, as in a configuration file. */
  readonly file: JsonObject
  readonly consumers: number
  /** Each table gets a row for each consumer whose number `i` meets the condition. */
  readonly tables: readonly (readonly [table: string, columns: Columns, where?: string])[]
}

const key = testKey('crowd')

const common = {
  workers: 2,
  memory_cache_size: 32,
  keyring_keys: [key.text],
  proxy_listen: '127.0.0.1:0',
  status_listen: '127.0.0.1:0',
}

export class CrowdedCluster {
  readonly disk: StallingDisk
  readonly #planes: Planes
  readonly #how: Launch

  private constructor(planes: Planes, disk: StallingDisk, program: Launch) {
    this.disk = disk
    this.#planes = planes
    this.#how = { ...program, env: disk.env }
  }

  /** Fills the database. No node runs afterwards. */
  static async make(
    context: Mocha.Context,
    database: TestDatabase,
    population: Population,
    releases: AsyncDisposableStack,
  ): Promise<CrowdedCluster> {
    const planes = releases.adopt(await Planes.make(database), (made) => made.remove())
    const disk = releases.adopt(await StallingDisk.make(context), (made) => made.remove())
    const program = await programUnderTest(context, releases)
    const first = releases.adopt(await NodeProcess.start(database, {}, program), (node) => node.remove())
    await applyToAll(first, population.file)
    await stop(first)
    await addRows(database, population)
    // SQL cannot seal rows, so the keyring is activated afterwards.
    await first.configure({ keyring_keys: common.keyring_keys })
    await first.launch()
    await writeToAll(first, 'POST /keyring/activate', { key: key.id })
    await stop(first)
    return new CrowdedCluster(planes, disk, program)
  }

  get nodes(): readonly NodeProcess[] {
    return [...this.#planes.group.nodes, ...this.#planes.dataPlanes]
  }

  /** The node also has a proxy. */
  startControlPlane(settings: JsonObject): Promise<NodeProcess> {
    return this.#planes.startControlPlane({ ...common, ...settings }, this.#how)
  }

  startDataPlane(carriers: readonly NodeProcess[], settings: JsonObject = {}): Promise<NodeProcess> {
    return this.#planes.startDataPlane(carriers, { ...common, ...settings }, this.#how)
  }

  /** Waits until all nodes have the last change and a complete copy. */
  async untilWhole(): Promise<void> {
    for (const node of this.#planes.group.nodes) await untilCurrent(node, this.nodes.length)
    for (const node of this.nodes)
      await eventually(async () =>
        expect((await metricsOf(node)).value('troop_local_copy_state', { state: 'complete' })).to.equal(1),
      )
  }
}

export async function metricsOf(node: NodeProcess): Promise<Exposition> {
  return new Exposition((await send('GET', `http://${node.listeners.status_listen}/metrics`)).text)
}

export function copyDirOf(node: NodeProcess): string {
  return workingDirAt(join(node.dir, 'work')).copyDir
}

export async function stop(node: NodeProcess): Promise<void> {
  node.signal('SIGTERM')
  await node.ended()
}

async function addRows(database: TestDatabase, { consumers, tables }: Population): Promise<void> {
  for (const [name, columns, where] of tables) {
    const table = `gateway_${name}`
    const insert = insertNumbered(table, { id: idIn(name), ...columns }, consumers, where)
    await insertWithoutEvents(database, table, () => database.query(insert))
  }
}
