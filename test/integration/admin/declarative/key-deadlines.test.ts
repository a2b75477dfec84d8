// A property of random applies, waits, restarts, exports and sweeps: each key works until its deadline and no
// longer, and only a later date or the Admin API extends that deadline.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { RowBatchHandler } from '../../../../src/admin/declarative/configuration-reader.ts'
import type { JsonObject } from '../../../../src/base/json.ts'
import type { Random } from '../../../../src/base/random.ts'
import { pick, randomInteger, seededRandom } from '../../../simulation/chance.ts'
import { fileWith, KeyStore, startMs } from '../../../support/admin/key-store.ts'
import { extractSources, hasCommit, lastRelease } from '../../../support/node/released-checkout.ts'

const seeds = Number(process.env.TEST_SEEDS ?? 12)
const stepsPerSeed = 40
const names = ['a', 'b', 'c', 'd']

/** What a file promises about a key. Times are in ms since 1970. */
interface Promised {
  /** From `expires_at`: the key expires then, whatever is stored. */
  readonly date?: number
  /** From `created_at` and `ttl`: the key expires then at the latest. */
  readonly latest?: number
  /** From `ttl` alone. */
  readonly lifeMs?: number
}

interface KeyFile {
  readonly text: string
  readonly keys: ReadonlyMap<string, Promised>
}

describe('the deadlines of keys @slow', () => {
  let keys: KeyStore
  let dir: string
  before(async function () {
    keys = await new KeyStore().start()
    dir = await mkdtemp(join(tmpdir(), 'troop-released-'))
    if (!(await hasCommit(lastRelease.commit))) return this.skip()
    await extractSources(lastRelease.commit, dir)
  })
  after(async () => {
    await keys.stop()
    await rm(dir, { recursive: true, force: true })
  })

  for (let seed = 1; seed <= seeds; seed++)
    it(`hold through the steps of seed ${seed}`, async () => {
      keys.nowMs = startMs
      await keys.empty()
      const history = new History(keys, seededRandom(seed), dir)
      for (let step = 0; step < stepsPerSeed; step++) await history.step()
    })
})

/** Takes random steps, and keeps its own record of the deadlines. */
class History {
  readonly #keys: KeyStore
  readonly #random: Random
  readonly #releasedDir: string
  /** Of the stored keys. Infinite for a key that never expires. */
  readonly #deadlines = new Map<string, number>()
  readonly #declared = new Set<string>()
  readonly #files: KeyFile[] = []
  readonly #log: string[] = []

  constructor(keys: KeyStore, random: Random, releasedDir: string) {
    this.#keys = keys
    this.#random = random
    this.#releasedDir = releasedDir
  }

  async step(): Promise<void> {
    const steps = [
      () => this.#apply(this.#writeFile()),
      () => this.#apply(pick(this.#random, this.#files)),
      () => this.#apply(this.#files.at(-1) as KeyFile),
      () => this.#wait(),
      () => this.#wait(),
      () => this.#sweep(),
      () => this.#restart(),
      () => this.#setTtl(),
      () => this.#export(),
    ]
    await (this.#files.length === 0 ? this.#apply(this.#writeFile()) : pick(this.#random, steps)())
    const valid = names.filter((name) => (this.#deadlines.get(name) ?? 0) > this.#keys.nowMs)
    expect(await this.#keys.workingKeys(), this.#log.join('\n')).to.deep.equal(valid)
  }

  #writeFile(): KeyFile {
    const { nowMs } = this.#keys
    const entries = names
      .filter(() => this.#random.fraction() < 0.8)
      .map((key) => {
        const ttl = this.#seconds()
        const time = nowMs + (this.#seconds() - 5) * 1000
        const [fields, promised] = pick<[JsonObject, Promised]>(this.#random, [
          [{}, {}],
          [{ ttl }, { lifeMs: ttl * 1000 }],
          [{ ttl, created_at: time / 1000 - ttl }, { latest: time }],
          [{ expires_at: new Date(time).toISOString() }, { date: time }],
        ])
        return { key, fields: { key, ...fields }, promised }
      })
    const text = fileWith(...entries.map(({ fields }) => fields))
    const file = { text, keys: new Map(entries.map(({ key, promised }) => [key, promised])) }
    this.#files.push(file)
    return file
  }

  async #apply(file: KeyFile, way = pick(this.#random, Object.keys(ways))): Promise<void> {
    this.#log.push(`${way}: ${file.text}`)
    const { errors = [] } = (await ways[way]?.(this.#keys, file.text)) ?? {}
    expect(errors, this.#log.join('\n')).to.deep.equal([])
    for (const [key, { date, latest = Infinity, lifeMs = Infinity }] of file.keys) {
      const stored = this.#deadlines.get(key) ?? Infinity
      this.#deadlines.set(key, date ?? Math.min(stored, latest, this.#keys.nowMs + lifeMs))
      this.#declared.add(key)
    }
    // The apply may have pruned or replaced the keys that the file lacks.
    const stored = await this.#keys.storedKeys()
    this.#forget((key) => !file.keys.has(key) && !stored.includes(key))
  }

  #wait(): void {
    this.#keys.nowMs += this.#seconds() * 1000
    this.#log.push(`wait until ${new Date(this.#keys.nowMs).toISOString()}`)
  }

  async #sweep(): Promise<void> {
    this.#log.push('sweep')
    await this.#keys.sweep()
    this.#forget((key) => !this.#declared.has(key) && this.#deadlines.get(key) !== Infinity)
    expect(await this.#keys.storedKeys(), this.#log.join('\n')).to.have.members([...this.#deadlines.keys()])
  }

  async #restart(): Promise<void> {
    const losesDatabase = this.#random.fraction() < 0.3
    this.#log.push(losesDatabase ? 'restart with a new database' : 'restart')
    await this.#keys.restart()
    if (losesDatabase) await this.#keys.empty()
    this.#forget(() => losesDatabase)
    await this.#apply(this.#files.at(-1) as KeyFile, 'start --apply')
  }

  /** Changes a working key through the Admin API, or else creates the key. */
  async #setTtl(): Promise<void> {
    const [key, ttl] = [pick(this.#random, names), this.#seconds()]
    const isValid = (this.#deadlines.get(key) ?? 0) > this.#keys.nowMs
    const request = isValid ? `PATCH /key-auths/${key}` : 'POST /consumers/shop/key-auth'
    this.#log.push(`${request} ${key} ${ttl}`)
    expect((await this.#keys.send(request, { key, ttl })).status).to.be.oneOf([200, 201])
    if (!isValid) this.#declared.delete(key)
    this.#deadlines.set(key, this.#keys.nowMs + ttl * 1000)
  }

  async #export(): Promise<void> {
    const { nowMs } = this.#keys
    const format = pick(this.#random, ['kong', 'deck', '0.10.0', '0.10.0'] as const)
    this.#log.push(`export for ${format}`)
    const text = format === '0.10.0' ? await this.#exportAsReleased() : await this.#keys.export(format)
    const promises = [...this.#deadlines].flatMap(([key, deadline]): [string, Promised][] => {
      if (deadline === Infinity) return [[key, {}]]
      if (format === 'kong') return [[key, { date: deadline }]]
      if (deadline <= nowMs && !text.includes(`key: ${key}\n`)) return []
      return [[key, format === 'deck' ? { lifeMs: deadline - nowMs } : { latest: deadline }]]
    })
    this.#files.push({ text, keys: new Map(promises) })
  }

  /** Runs the export code of 0.10.0. That version cannot store a key that expired before its creation. */
  async #exportAsReleased(): Promise<string> {
    const load = (path: string) => import(join(this.#releasedDir, 'src', path))
    const { exportGateway } = await load('admin/declarative/export/export.ts')
    const { entitiesWith } = await load('model/entities/entities.ts')
    const { keyauthCredentials } = await load('plugins/shipped/key-auth/keyauth-credentials.ts')
    const entities = new Map(Object.entries({ ...entitiesWith([]), keyauth_credentials: keyauthCredentials }))
    const rows = (await this.#keys.rowsOf('keyauth_credentials')).filter(
      ({ created_at, expires_at }) => Number(expires_at ?? Infinity) > Number(created_at) * 1000,
    )
    const scan = async (take: RowBatchHandler) => {
      await take('consumers', await this.#keys.rowsOf('consumers'))
      await take('keyauth_credentials', rows)
    }
    const parts: string[] = []
    const options = { entities, tags: [], format: 'kong', nowMs: this.#keys.nowMs, dir: this.#releasedDir }
    await exportGateway(options, scan, (part: string) => void parts.push(part))
    return parts.join('')
  }

  #forget(isGone: (key: string) => boolean): void {
    for (const key of names.filter(isGone)) {
      this.#deadlines.delete(key)
      this.#declared.delete(key)
    }
  }

  #seconds(): number {
    return 1 + randomInteger(this.#random, 20)
  }
}

/** The ways in which a file reaches the database. */
const ways: Readonly<Record<string, (keys: KeyStore, text: string) => Promise<{ errors?: unknown }>>> = {
  apply: (keys, text) => keys.apply(text),
  'apply --prune': (keys, text) => keys.apply(text, { prune: true }),
  'apply --tags': (keys, text) => keys.apply(text, { tags: ['team'] }),
  'start --apply': (keys, text) => keys.applyAsNode(text),
  async 'POST /config'(keys, config) {
    const { status, body } = await keys.send('POST /config', { config })
    return status < 300 ? {} : { errors: body }
  },
}
