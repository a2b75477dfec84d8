// Keeps the files of the vault `fs` in memory, and reads them again while the node runs.
//
// Only this class remembers former values. So all threads agree on them, also a worker that starts later.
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

/** Polling also sees a swapped link and a network file system, which `fs.watch` misses. */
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

  /** Another object after each change. */
  get files(): VaultFiles {
    return this.#files
  }

  get problems(): RowProblem[] {
    const { folder, texts } = this.#files
    return [...(this.#reading?.faults ?? [])].flatMap(([path, fault]) => {
      const isKept = fault.keepsPrevious && texts.keys().some((file) => pathBelow(path, file) !== undefined)
      // Perhaps nothing refers to the file. An entity that does has a problem of its own, with this reason.
      if (fault.keepsPrevious && !isKept && path !== '') return []
      const reason = `${join(folder, path)} ${fault.reason}${isKept ? '; its previous content stays in use' : ''}`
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
      await this.#follow(reading).catch((error) => logger.error('files of the vault not applied', { error }))
    }
  }

  /** The settings refuse a keyring's file in the folder, but a copy or a hard link can appear at any time. */
  async #read(): Promise<FolderReading> {
    const reading = await readVaultFolder(this.#options.folder)
    const keys = this.#options.keyringKeys().map((key) => key.replace(/=+$/, ''))
    const withKeys = [...reading.texts].filter(([, text]) => keys.some((key) => text.includes(key)))
    const paths = withKeys.map(([path]) => path)
    const fault = { reason: 'contains a keyring key', keepsPrevious: false }
    return this.#withoutRefused(withFault(reading, paths, fault))
  }

  /** A file keeps a value that a plugin accepts, rather than take one that the plugin would run without. */
  #withoutRefused(reading: FolderReading): FolderReading {
    const { catalog, plugins } = this.#options
    const { texts } = this.#files
    if (texts.entries().every(([path, text]) => (reading.texts.get(path) ?? text) === text)) return reading
    const [before, after] = [this.#vaultsWith(this.#files), this.#vaultsWith(reading)]
    const fields = new Map(plugins().map(({ name, schema }) => [name, schema?.fields.config?.fields]))
    let usable = reading
    for (const { name, config, enabled } of catalog.rows(gatewayTables.plugins)) {
      if (enabled === false || !isObject(config)) continue
      const lackingIn = (vaults: Vaults) => vaults.findLacking(config, fields.get(String(name)))
      const refused = lackingIn(after).filter((reference) => !lackingIn(before).includes(reference))
      const paths = refused.flatMap((reference) => after.read(reference).file ?? [])
      const reason = `has a value that the ${name} plugin rejects`
      if (paths.length > 0) usable = withFault(usable, paths, { reason, keepsPrevious: true })
    }
    return usable
  }

  async #follow(first: FolderReading): Promise<void> {
    const reading = await this.#settle(first)
    if (this.#stopping.signal.aborted || isDeepStrictEqual(reading, this.#reading)) return
    const next = { ...reading, texts: withFormerTexts(reading, this.#files.texts) }
    const changed = differingPaths(this.#files.texts, next.texts)
    this.#files = { ...next, previousPairs: this.#findFormerPairs(next) }
    this.#reading = reading
    this.#options.onChange()
    if (changed.length > 0) this.#options.logger.info('files of the vault read again', { files: changed })
  }

  /**
   * Kubernetes can swap all files in the middle of the first read, so a third one decides. A file that still
   * differs must not hold up the others.
   */
  async #settle(first: FolderReading): Promise<FolderReading> {
    const readLater = () =>
      this.#options.clock.sleep(settleMs, this.#stopping.signal).then(() => this.#read())
    const second = await readLater()
    if (isDeepStrictEqual(first, second)) return second
    const third = await readLater()
    const restless = differingPaths(second.texts, third.texts)
    return withFault(third, restless, { reason: 'is being written', keepsPrevious: true })
  }

  /** A certificate and its key are two files, which are seldom replaced at the same moment. */
  #findFormerPairs(next: VaultFiles): Map<string, PemPair> {
    const [before, after] = [this.#vaultsWith(this.#files), this.#vaultsWith(next)]
    const previousPairs = new Map<string, PemPair>()
    for (const row of this.#options.catalog.rows(gatewayTables.certificates)) {
      for (const fields of pairFields) {
        const [was, is] = [before.readPair(row, fields), after.readPair(row, fields)]
        const former = was && (this.#files.previousPairs?.get(pairKey(was)) ?? was)
        if (!is || !former || pairKey(is) === pairKey(former)) continue
        if (!canServe(is) && canServe(former)) previousPairs.set(pairKey(is), former)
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

/** A chain that is cut off after its first certificate still fits the key. */
function canServe(pair: PemPair): boolean {
  return isKeyPair(pair) && tlsRejectionReason(pair[0]) === undefined
}

function withFault(reading: FolderReading, paths: readonly string[], fault: PathError): FolderReading {
  const [texts, faults] = [new Map(reading.texts), new Map(reading.faults)]
  for (const path of paths) {
    texts.delete(path)
    if (!faults.has(path)) faults.set(path, fault)
  }
  return { ...reading, texts, faults }
}

function withFormerTexts({ texts, faults }: FolderReading, former: VaultFiles['texts']): Map<string, string> {
  const isKept = (path: string) => {
    const segments = path.split('/')
    const above = segments.map((_, length) => segments.slice(0, length).join('/'))
    return [path, ...above].some((one) => faults.get(one)?.keepsPrevious)
  }
  return new Map([...[...former].filter(([path]) => isKept(path)), ...texts])
}

function differingPaths(one: VaultFiles['texts'], other: VaultFiles['texts']): string[] {
  return [...new Set([...one.keys(), ...other.keys()])].filter((path) => one.get(path) !== other.get(path))
}
