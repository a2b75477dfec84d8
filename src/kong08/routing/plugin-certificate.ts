// The certificate that a plugin of an API chooses for a TLS client.
import { codeOf } from '../../base/errors.ts'
import type { View } from '../../catalog/catalog.ts'
import { andThen, type KeyPair } from '../../plugins/api/plugin.ts'
import { PluginFailed } from '../../proxy/http/errors.ts'
import type { Chain, PluginStep } from '../../proxy/pipeline/plugin-chains.ts'

/**
 * Returns the certificate of the first plugin that has one for `serverName`. A missing plugin is ignored
 * here: the requests that follow are rejected.
 */
export function chooseCertificate(
  chain: Chain,
  serverName: string,
  catalog: View,
): KeyPair | undefined | Promise<KeyPair | undefined> {
  const steps = chain.steps.filter(({ phases }) => phases.certificate)
  const next = (i: number): KeyPair | undefined | Promise<KeyPair | undefined> => {
    const step = steps[i]
    if (!step) return undefined
    const result = certificateOf(step, serverName, catalog)
    return andThen(result, (pair) => pair ?? next(i + 1))
  }
  return next(0)
}

/** @throws {PluginFailed} or {LookupUnavailable}, or returns a promise that rejects with them */
function certificateOf(
  { plugin, phases, config, row }: PluginStep,
  serverName: string,
  catalog: View,
): undefined | KeyPair | Promise<undefined | KeyPair> {
  const failed = (error: unknown): never => {
    throw codeOf(error) === 'unknown' ? error : new PluginFailed(plugin.name, 'certificate', error)
  }
  try {
    const result = phases.certificate?.(serverName, config, {
      catalog,
      plugin: row,
      once: (_key, start) => start(),
    })
    return result instanceof Promise ? result.catch(failed) : result
  } catch (error) {
    return failed(error)
  }
}
