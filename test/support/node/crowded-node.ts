// A node under a memory limit, on a database with many consumers that each have a key and an ACL group.
import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { promisify } from 'node:util'
import { Pool } from 'undici'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { insertWithoutEvents } from '../datastore/insert-without-events.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { until } from '../wait.ts'
import { programOf, troopProgram } from './bundle.ts'
import { MemoryGroup, useOf } from './memory-limit.ts'
import { type Launch, NodeProcess } from './node-process.ts'

export interface Crowd {
  readonly consumers: number
  readonly limitMb: number
}

/** The consumers are `caller-1` and so on. The first ten and their credentials have the tag `team`. */
export async function addConsumers(database: TestDatabase, count: number): Promise<void> {
  const tags = `case when i <= 10 then '["team"]'::jsonb end`
  const rows = {
    gateway_consumers: `(id, tags, username) select md5(i::text)::uuid, ${tags}, 'caller-' || i`,
    gateway_keyauth_credentials: `(consumer, tags, key) select md5(i::text)::uuid, ${tags}, 'key-' || md5('k' || i)`,
    gateway_acls: `(consumer, tags, "group") select md5(i::text)::uuid, ${tags}, 'group-' || i % 10`,
  }
  for (const [table, selection] of Object.entries(rows)) {
    // The role skips the checks of foreign keys.
    const insert = `set local session_replication_role = replica;
      insert into ${table} ${selection} from generate_series(1, ${count}) i`
    await insertWithoutEvents(database, table, () => database.query(insert))
  }
}

export class CrowdedNode {
  readonly process: NodeProcess
  readonly group: MemoryGroup

  private constructor(process: NodeProcess, group: MemoryGroup) {
    this.process = process
    this.group = group
  }

  /** Resolves once the local copy is complete. */
  static async start(program: Launch, { consumers, limitMb }: Crowd, releases: AsyncDisposableStack) {
    const database = releases.adopt(await testDatabase(), (one) => one.drop())
    await addConsumers(database, consumers)
    const group = await MemoryGroup.make(limitMb * 2 ** 20, releases)
    const process = await NodeProcess.start(database, {}, { ...program, through: group.through })
    releases.defer(() => process.remove())
    const isFilled = async () =>
      /^troop_local_copy_state\{state="complete"\} 1$/m.test((await process.ask('GET', '/metrics')).text)
    await until(isFilled, { pause: () => systemClock.sleep(500) })
    return new CrowdedNode(process, group)
  }

  /** Runs a command within the node's limit, as `kubectl exec` would. Rejects unless it exits with 0. */
  troop(...words: readonly string[]): Promise<{ readonly stdout: string; readonly stderr: string }> {
    const { configPath, dir, how } = this.process
    const [shell = '', ...through] = this.group.through
    const program = how.checkout === undefined ? troopProgram : programOf(how.checkout)
    const args = [...through, process.execPath, program, ...words, '-c', configPath]
    return promisify(execFile)(shell, args, { cwd: dir })
  }

  /** Sends one request for each of the first `count` consumers, through key-auth and acl. */
  async serveCallers(count: number): Promise<void> {
    const upstream = await new Upstream().start()
    const pool = new Pool(this.process.proxy, { connections: 32 })
    const add = (path: string, entity: JsonObject) => this.process.askGateway('POST', path, entity)
    await add('/services', { name: 'callers', url: upstream.url })
    await add('/services/callers/routes', { paths: ['/'] })
    await add('/services/callers/plugins', { name: 'key-auth' })
    await add('/services/callers/plugins', { name: 'acl', config: { deny: ['banned'] } })
    upstream.answer = (_request, response) => response.end()
    let next = 1
    const work = async () => {
      while (next <= count) {
        const apikey = `key-${createHash('md5').update(`k${next++}`).digest('hex')}`
        const { statusCode, body } = await pool.request({ method: 'GET', path: '/', headers: { apikey } })
        await body.dump()
        if (statusCode !== 200) throw new Error(`a caller got ${statusCode}`)
      }
    }
    await Promise.all(Array.from({ length: 32 }, work)).finally(() =>
      Promise.all([pool.destroy(), upstream.stop()]),
    )
  }

  /** Returns the highest sample of the anonymous memory of all processes within the limit, in MB. */
  async peakDuring(work: Promise<unknown>): Promise<number> {
    const ended = work.then(() => true)
    let peak = 0
    do peak = Math.max(peak, useOf(this.group.dir).anonymous)
    while (!(await Promise.race([ended, systemClock.sleep(20)])))
    return Math.round(peak / 2 ** 20)
  }
}
