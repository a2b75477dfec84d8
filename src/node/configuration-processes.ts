// Starts a thread for a request about a large configuration, which takes seconds of computing. The main thread answers other
// nodes meanwhile, and the memory is gone with the thread.
import { Worker } from 'node:worker_threads'
import type { ConfigurationService, RunApart } from '../admin/configuration-service.ts'
import { ConcurrencyLimiter } from '../base/concurrency-limiter.ts'
import { TroopError } from '../base/errors.ts'
import type { DatabaseOptions } from '../database/database.ts'
import { OutcomeUnknown } from '../database/errors.ts'
import type { Timeouts } from '../kong08/conversion/api-routes.ts'
import type { PluginVersions } from '../plugins/plugins.ts'
import { WorkerFailed } from './errors.ts'
import { ThreadRpc } from './thread-rpc.ts'

export interface ConfigurationSetup {
  readonly database: DatabaseOptions
  readonly customPlugins: readonly string[]
  readonly pluginDir: string
  readonly pluginVersions: PluginVersions
  readonly apiTimeouts: Timeouts
}

/** 20,000 entities that all change take 300 MB. */
const heapMb = 768

export class ConfigurationThreads {
  readonly #setup: () => ConfigurationSetup
  /** One at a time, as each takes much memory, and the datastore applies one at a time anyway. */
  readonly #limiter = new ConcurrencyLimiter(1)
  #thread: Worker | undefined

  /** @param setup  that of the last reload */
  constructor(setup: () => ConfigurationSetup) {
    this.#setup = setup
  }

  readonly run: RunApart = (ask) =>
    this.#limiter.run(async () => {
      // The file is .ts in a checkout and .js in the package, like this one.
      const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
      const thread = new Worker(new URL(`./configuration-worker.${extension}`, import.meta.url), {
        workerData: this.#setup(),
        resourceLimits: { maxOldGenerationSizeMb: heapMb },
        name: 'troop configuration',
      })
      this.#thread = thread
      try {
        return await ask(serviceIn(thread))
      } finally {
        this.#thread = undefined
        await thread.terminate()
      }
    })

  async stop(): Promise<void> {
    await this.#thread?.terminate()
  }
}

function serviceIn(thread: Worker): ConfigurationService {
  const rpc = new ThreadRpc<ConfigurationService>(thread, {}, ({ code, message, hint }) =>
    code === undefined ? new Error(message) : new TroopError(code, message, { hint }),
  )
  const fail = (cause?: unknown) =>
    rpc.abort(new WorkerFailed('the thread for the configuration ended', { cause }))
  thread.on('error', fail)
  thread.on('exit', () => fail())
  return {
    plan: (request) => rpc.call('plan', request),
    apply: (...args) =>
      rpc.call('apply', ...args).catch((error) => {
        throw error instanceof WorkerFailed ? new OutcomeUnknown(error) : error
      }),
    export: (tags, format) => rpc.call('export', tags, format),
    exportApis: () => rpc.call('exportApis'),
    errorFields: (text, errors) => rpc.call('errorFields', text, errors),
  }
}
