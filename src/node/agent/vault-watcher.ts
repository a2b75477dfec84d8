// Keeps the files of the vault `fs` in memory, and reads them again while the node runs.
//
// Only this class remembers previous values. So all threads agree on them, even a worker that starts later.
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import { isObject } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { tlsRejectionReason } from '../../base/net/certificate.ts'
import { type FolderReading, type PathError, readVaultFolder } from '../../base/os/vault-folder.ts'
import { type PemPair, pairKey, pathBelow, type VaultFiles } from '../../base/vault-files.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import { isKeyPair, pairFields } from '../../model/entities/certificates.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import { Vaults } from '../../proxy/routing/plans/vaults.ts'
import type { RowProblem } from '../../reports/row-problem.ts'

export interface VaultWatcherOptions {
  readonly folder: string
  readonly envPrefix: string | undefined
  readonly keyringKeys: () => readonly string[]
  readonly catalog: Pick<AgentCatalog, 'rows'>
  /** Returns the plugins for routes. */
  readonly plugins: () => readonly ShippedPlugin[]
  /** Called when `files` or `problems` have changed after the start. */
  readonly onChange: () => void
  readonly clock: Clock
  readonly logger: Logger
}

/** Polling also sees a swapped symlink and a network file system, which `fs.watch` misses. */
const intervalMs = 1000
/** A large or slow folder is read less often, so that reading takes a twentieth of the time. */
const pauseFactor = 20
const intervalMsMax = 10_000
/** A change counts if another read confirms it, since editors empty or move a file while they save it. */
const settleMs = 100

export class VaultWatcher {
  readonly #options: VaultWatcherOptions
  readonly #stopping = new AbortController()
  #reading: FolderReading | undefined
  #files: VaultFiles

  constructor(options: VaultWatcherOptions) {
    this.#options = options
    this.#files = { folder: options.folder, realFolder: options.folder, texts: new Map() }
  }

  /** Returns a new object after each change. */
  get files(): VaultFiles {
    return this.#files
  }

  get problems(): RowProblem[] {
    const { folder, texts } = this.#files
    return [...(this.#reading?.faults ?? [])].flatMap(([path, failure]) => {
      const isKept = failure.keepsPrevious && texts.keys().some((file) => pathBelow(path, file) !== undefined)
      // Perhaps nothing refers to the file. An entity that does refer to it reports its own problem, with
      // this reason.
      if (failure.keepsPrevious && !isKept && path !== '') return []
      const reason = `${join(folder, path)} ${failure.reason}${isKept ? '; its previous content stays in use' : ''}`
      return { entity: 'settings', id: 'vault_fs_prefix', name: null, field: null, closes: false, reason }
    })
  }

  /** Resolves once the files have been read. */
  async start(): Promise<void> {
    this.#reading = await this.#read()
    this.#files = this.#reading
    void this.#run()
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #run(): Promise<void> {
    const { clock, logger } = this.#options
    const { signal } = this.#stopping
    let pauseMs = intervalMs
    for (;;) {
      await clock.sleep(pauseMs, signal)
      if (signal.aborted) return
      const startMs = clock.monotonic()
      const reading = await this.#read()
      pauseMs = Math.min(Math.max(intervalMs, pauseFactor * (clock.monotonic() - startMs)), intervalMsMax)
      if (isDeepStrictEqual(reading, this.#reading)) continue
      await this.#applyChange(reading).catch((error) =>
        logger.error('files of the vault not applied', { error }),
      )
    }
  }

  /**
   * Settings validation rejects a keyring file inside the folder, but a copy or a hard link can appear at any
   * time.
   */
  async #read(): Promise<FolderReading> {
    const reading = await readVaultFolder(this.#options.folder)
    const keys = this.#options.keyringKeys().map((key) => key.replace(/=+$/, ''))
    const withKeys = [...reading.texts].filter(([, text]) => keys.some((key) => text.includes(key)))
    const paths = withKeys.map(([path]) => path)
    const failure = { reason: 'contains a keyring key', keepsPrevious: false }
    return this.#withoutRejectedValues(withFailure(reading, paths, failure))
  }

  /** If a plugin would reject a file's new value and so run without it, the file keeps its previous value. */
  #withoutRejectedValues(reading: FolderReading): FolderReading {
    const { catalog, plugins } = this.#options
    const { texts } = this.#files
    if (texts.entries().every(([path, text]) => (reading.texts.get(path) ?? text) === text)) return reading
    const [before, after] = [this.#vaultsWith(this.#files), this.#vaultsWith(reading)]
    const fields = new Map(plugins().map(({ name, schema }) => [name, schema?.fields.config?.fields]))
    let usable = reading
    for (const { name, config, enabled } of catalog.rows(gatewayTables.plugins)) {
      if (enabled === false || !isObject(config)) continue
      const lackingIn = (vaults: Vaults) => vaults.findLacking(config, fields.get(String(name)))
      const rejected = lackingIn(after).filter((reference) => !lackingIn(before).includes(reference))
      const paths = rejected.flatMap((reference) => after.read(reference).file ?? [])
      const reason = `has a value that the ${name} plugin rejects`
      if (paths.length > 0) usable = withFailure(usable, paths, { reason, keepsPrevious: true })
    }
    return usable
  }

  async #applyChange(first: FolderReading): Promise<void> {
    const reading = await this.#readUntilStable(first)
    if (this.#stopping.signal.aborted || isDeepStrictEqual(reading, this.#reading)) return
    const next = { ...reading, texts: withPreviousContents(reading, this.#files.texts) }
    const changed = differingPaths(this.#files.texts, next.texts)
    this.#files = { ...next, previousPairs: this.#findPreviousPairs(next) }
    this.#reading = reading
    this.#options.onChange()
    if (changed.length > 0) this.#options.logger.info('files of the vault read again', { files: changed })
  }

  /**
   * Kubernetes can swap all files in the middle of the first read, so a third one decides. A file that still
   * differs must not hold up the others.
   */
  async #readUntilStable(first: FolderReading): Promise<FolderReading> {
    const readLater = () =>
      this.#options.clock.sleep(settleMs, this.#stopping.signal).then(() => this.#read())
    const second = await readLater()
    if (isDeepStrictEqual(first, second)) return second
    const third = await readLater()
    const stillChanging = differingPaths(second.texts, third.texts)
    return withFailure(third, stillChanging, { reason: 'is being written', keepsPrevious: true })
  }

  /**
   * A certificate and its key are two files, which are seldom replaced at the same moment. Maps each new pair
   * that is unusable to the previous pair, which stays in use.
   */
  #findPreviousPairs(next: VaultFiles): Map<string, PemPair> {
    const [before, after] = [this.#vaultsWith(this.#files), this.#vaultsWith(next)]
    const previousPairs = new Map<string, PemPair>()
    for (const row of this.#options.catalog.rows(gatewayTables.certificates)) {
      for (const fields of pairFields) {
        const [oldPair, newPair] = [before.readPair(row, fields), after.readPair(row, fields)]
        const previous = oldPair && (this.#files.previousPairs?.get(pairKey(oldPair)) ?? oldPair)
        if (!newPair || !previous || pairKey(newPair) === pairKey(previous)) continue
        if (!canServe(newPair) && canServe(previous)) previousPairs.set(pairKey(newPair), previous)
      }
    }
    return previousPairs
  }

  #vaultsWith(files: VaultFiles): Vaults {
    const { envPrefix, catalog } = this.#options
    const vaults = new Vaults(() => ({ envPrefix, files }))
    for (const row of catalog.rows(gatewayTables.vaults)) vaults.insert(row)
    return vaults
  }
}

/** A chain that is cut off after its first certificate still matches the key. */
function canServe(pair: PemPair): boolean {
  return isKeyPair(pair) && tlsRejectionReason(pair[0]) === undefined
}

function withFailure(reading: FolderReading, paths: readonly string[], failure: PathError): FolderReading {
  const [texts, faults] = [new Map(reading.texts), new Map(reading.faults)]
  for (const path of paths) {
    texts.delete(path)
    if (!faults.has(path)) faults.set(path, failure)
  }
  return { ...reading, texts, faults }
}

function withPreviousContents(
  { texts, faults }: FolderReading,
  previous: VaultFiles['texts'],
): Map<string, string> {
  const isKept = (path: string) => {
    const segments = path.split('/')
    const above = segments.map((_, length) => segments.slice(0, length).join('/'))
    return [path, ...above].some((one) => faults.get(one)?.keepsPrevious)
  }
  return new Map([...[...previous].filter(([path]) => isKept(path)), ...texts])
}

function differingPaths(one: VaultFiles['texts'], other: VaultFiles['texts']): string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((path) => one.get(path) !== other.get(path))
}
