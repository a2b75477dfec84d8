// Starts nodes on one new database, with an upstream.
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { type Launch, NodeProcess, patientCluster } from './node-process.ts'

export class NodeGroup {
  readonly database: TestDatabase
  readonly upstream: Upstream
  /** Nodes in the order in which they started to serve. */
  readonly nodes: NodeProcess[] = []

  private constructor(database: TestDatabase, upstream: Upstream) {
    this.database = database
    this.upstream = upstream
  }

  /** @param database  dropped with the group; default: a new one on the tests' shared server */
  static async make(database?: TestDatabase): Promise<NodeGroup> {
    return new NodeGroup(database ?? (await testDatabase()), await new Upstream().start())
  }

  /** @param settings  if they include `cluster`, its other members get Troop's defaults */
  async start(settings: JsonObject = {}, how: Launch = {}): Promise<NodeProcess> {
    const node = await NodeProcess.start(this.database, { cluster: patientCluster, ...settings }, how)
    this.nodes.push(node)
    return node
  }

  /** Resumes paused nodes, and restarts stopped ones. */
  async revive(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.revive()))
  }

  /** Turns off notifications of changes. */
  async silence(): Promise<void> {
    await this.database.query(
      `do $$ begin
         execute replace(pg_get_functiondef('append_event'::regproc), 'perform pg_notify', 'perform format');
         if to_regproc('commit_writes') is not null then
           execute replace(pg_get_functiondef(to_regproc('commit_writes')), 'perform pg_notify', 'perform format');
         end if;
       end $$`,
    )
  }

  /** Stops the nodes and drops the database. */
  async remove(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.remove()))
    await this.upstream.stop()
    await this.database.drop()
  }
}
