// One node gets random writes at once, so that they share commits. Another node, with a database of its own,
// gets them one by one in the order of their positions. The results must be indistinguishable.
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import type { Row } from '../../../src/base/json.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import type { Random } from '../../../src/base/random.ts'
import { decryptLiveRow } from '../../../src/base/sealed-row.ts'
import { pick, randomFor } from '../../simulation/chance.ts'
import { type DrawnWrite, drawnPaths, drawWrite } from '../../support/admin/drawn-writes.ts'
import { emergencyToken, tokenHeader, withUsers } from '../../support/admin/users.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'

const rounds = 50

/** Each request of a round has a user of its own, so the author identifies it in the log. */
const users = Array.from({ length: 16 }, (_, i) => ({
  name: `user-${i}`,
  roles: i === 15 ? 'read-only' : i > 11 ? 'consumer-admin' : 'admin',
}))

/** Records the transaction of each shared write, and rejects all changes while `trial` has a row. */
const watchTheLog = `
  create table trial (); create table shared (first bigint, id xid8);
  create function watch() returns trigger language plpgsql as $$ begin
    if exists (select from trial) then raise 'only a trial'; end if;
    insert into shared select new.first, pg_current_xact_id() where current_setting('troop.writes', true) <> '';
    return null;
  end $$;
  create constraint trigger watch after insert on events deferrable initially deferred for each row execute function watch()`

/** These members hold a time or a salt. */
const varying = new Set(['created_at', 'updated_at', 'expires_at', 'ttl', 'at', 'password'])
const steady = (value: unknown) =>
  JSON.parse(JSON.stringify(value ?? null, (name, member) => (varying.has(name) && member ? true : member)))

class Gateway {
  readonly group: NodeGroup
  readonly #node: NodeProcess
  readonly #keyring: Keyring
  readonly #tokens: string[] = []
  #seen = 0

  private constructor(group: NodeGroup, node: NodeProcess, keys: string[]) {
    this.group = group
    this.#node = node
    this.#keyring = new Keyring(keys)
  }

  static async start(keys: string[], releases: AsyncDisposableStack): Promise<Gateway> {
    const group = releases.adopt(await NodeGroup.make(), (made) => made.remove())
    const node = await group.start({ ...withUsers, keyring_keys: keys })
    const gateway = new Gateway(group, node, keys)
    for (const user of users) {
      const { body } = await node.askGateway('POST', '/rbac/users', user, tokenHeader(emergencyToken))
      gateway.#tokens.push(body.user_token)
    }
    await group.database.query(watchTheLog)
    await gateway.newChanges()
    return gateway
  }

  async send({ method, path, body }: DrawnWrite, user: number) {
    const answer = await this.#node.askGateway(method, path, body, tokenHeader(this.#tokens[user] as string))
    const position = Number(answer.headers.get('x-troop-position'))
    return { position, seen: { status: answer.status, body: steady(answer.body) } }
  }

  async asTrial<T>(work: () => Promise<T>): Promise<T> {
    await this.group.database.query('insert into trial default values')
    return work().finally(() => this.group.database.query('delete from trial'))
  }

  /** Returns the changes since the last call. Postgres deletes the rows of a cascade in no certain order. */
  async newChanges() {
    const query =
      'select position::int, first::int, body::jsonb from events where position > $1 order by position'
    const events = await this.group.database.query(query, [this.#seen])
    this.#seen = (events.at(-1)?.position as number) ?? this.#seen
    return [...Map.groupBy(events, ({ first }) => first).values()].map((change) => {
      const [own, ...cascade] = change.map(({ body }) => this.#open(body as Row))
      cascade.sort((a, b) => (a.old.id < b.old.id ? -1 : 1))
      return { last: change.at(-1)?.position, actor: String(own.actor), events: [own, ...cascade] }
    })
  }

  /** Returns the first event of each shared write. */
  sharedEvents() {
    return this.group.database.query(`
      select body::jsonb ->> 'entity' as entity, body::jsonb ->> 'operation' as operation, commit, cascades
      from events join (select first as position, id::text as commit, count(*) > 1 as cascades from shared group by 1, 2) writes using (position)`)
  }

  async rows() {
    const { database } = this.group
    const tables = await database.query(
      `select tgrelid::regclass::text as name from pg_trigger
       where tgname = 'log_bulk_insert' and tgrelid::regclass::text !~ 'rbac' order by 1`,
    )
    const rowsOf = async (name: string) =>
      (await database.query(`select to_jsonb(t) as row from ${name} t order by id`)).map(({ row }) =>
        steady(decryptLiveRow(this.#keyring, name, row as Row)),
      )
    const requirements = await database.query(
      `select name from migrations_core where name ~ '^requires' order by 1`,
    )
    return { requirements, rows: await Promise.all(tables.map(({ name }) => rowsOf(name as string))) }
  }

  #open(event: Row) {
    const open = (row: unknown) => row && decryptLiveRow(this.#keyring, event.entity as string, row as Row)
    return steady({ ...event, old: open(event.old), new: open(event.new) })
  }
}

describe('writes that share commits', () => {
  for (const [title, keys] of [
    ['without a keyring', []],
    ['with a keyring', [testKey('shared').text]],
  ] as [string, string[]][])
    it(`produce the same responses, rows, authors and histories as when they run one by one, ${title}`, async () => {
      await using releases = new AsyncDisposableStack()
      const [together, apart] = [await Gateway.start(keys, releases), await Gateway.start(keys, releases)]
      const random = randomFor(keys.length, 'writes')
      const statuses = new Set<number>()
      // Timing decides which writes share a commit, so further rounds fill the gaps. Certificates run alone.
      const lacksEntity = async () =>
        new Set((await together.sharedEvents()).map(({ entity }) => entity)).size < drawnPaths.length - 1
      for (let round = 0; round < rounds || (await lacksEntity()); round++) {
        const writes = drawRound(random, drawnPaths[round < rounds ? round : round % drawnPaths.length])
        for (const status of await compareRound(writes, together, apart)) statuses.add(status)
      }
      expect(await together.rows()).to.deep.equal(await apart.rows())
      expect([...statuses].sort()).to.deep.equal([200, 201, 204, 400, 403, 404, 409])
      const shared = await together.sharedEvents()
      expect(new Set(shared.map(({ operation }) => operation)).size, 'operations').to.equal(3)
      expect(new Set(shared.map(({ commit }) => commit)).size, 'commits').to.be.below(shared.length)
      expect(
        shared.some(({ cascades }) => cascades),
        'a cascade',
      ).to.equal(true)
    }).timeout(900_000)
})

/** @param filled  an entity that is to get rows, so that later rounds can refer to them */
function drawRound(random: Random, filled: string | undefined): DrawnWrite[] {
  // Half of the writes are about two entities, and conflict often.
  const busy = [pick(random, drawnPaths), pick(random, ['consumers', 'plugins', 'key-auths'])]
  return users.map((_, i) => {
    if (filled) return drawWrite(random, i < 4 ? 'consumers' : filled, 'PUT')
    return drawWrite(random, i % 2 === 0 ? undefined : pick(random, busy))
  })
}

/**
 * A request that has changed nothing has no position. It must get the same response at some point of its
 * round.
 */
async function compareRound(
  writes: readonly DrawnWrite[],
  together: Gateway,
  apart: Gateway,
): Promise<number[]> {
  const answers = await Promise.all(writes.map((write, user) => together.send(write, user)))
  const changes = await together.newChanges()
  const order = changes.map(({ actor }) => users.findIndex(({ name }) => actor === `user:${name}`))
  const unexplained = new Set(writes.keys().filter((user) => !order.includes(user)))
  const describe = (user: number) => JSON.stringify([users[user], writes[user], answers[user]])
  const explain = async () => {
    for (const user of unexplained) {
      const { seen } = await apart.send(writes[user] as DrawnWrite, user)
      if (isDeepStrictEqual(seen, answers[user]?.seen)) unexplained.delete(user)
    }
  }
  for (const [i, user] of order.entries()) {
    if (unexplained.size > 0) await apart.asTrial(explain)
    expect(answers[user]?.position, describe(user)).to.equal(changes[i]?.last)
    const { seen } = await apart.send(writes[user] as DrawnWrite, user)
    expect(answers[user]?.seen, describe(user)).to.deep.equal(seen)
  }
  await apart.asTrial(explain)
  expect([...unexplained].map(describe)).to.deep.equal([])
  expect(changes.map(({ events }) => events)).to.deep.equal(
    (await apart.newChanges()).map(({ events }) => events),
  )
  return answers.map(({ seen }) => seen.status)
}
