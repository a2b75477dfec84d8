import { systemClock } from '../src/base/clock.ts'
import { describeError, TroopError } from '../src/base/errors.ts'
import { printManualLinks } from '../src/cli/manual-links.ts'
import { configFlag, jsonFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { certificateErrors, certificateWarnings } from '../src/node/host/certificate-checks.ts'
import {
  type Config,
  type LoadedConfig,
  loadConfig,
  maskConfiguration,
  signInOf,
} from '../src/settings/config.ts'
import { type ConfigIssue, ConfigurationInvalid } from '../src/settings/errors.ts'

export class Check extends TroopCommand {
  static override summary = "Validate the node's settings"
  static override description =
    'Reports all errors in a single run, warns about settings that have no effect, and lists the ' +
    'settings that come from Kong environment variables.'
  static override flags = { config: configFlag, json: jsonFlag }

  override async run(): Promise<void> {
    const { flags } = await this.parse(Check)
    if (flags.json) return this.#printReport(flags.config)
    const loaded = await checkFiles(await this.loadConfiguration(flags.config))
    for (const [name, origin] of loaded.origins) {
      if (loaded.config.fromKong.includes(name)) this.printer.line('info', `${name}: from ${origin}`)
    }
    const signIn = signInOf(loaded.config)
    if (signIn) this.printer.line('info', `Register this redirect URI at the issuer: ${signIn.redirectUri}`)
    this.printNotices(loaded)
    printManualLinks(this.printer, [...loaded.warnings, ...loaded.notices])
    this.printer.line('ok', 'The configuration is valid')
  }

  protected override printError(error: unknown): void {
    super.printError(error)
    if (error instanceof ConfigurationInvalid) printManualLinks(this.printer, error.faults)
  }

  async #printReport(path: string | undefined): Promise<void> {
    this.printToStderr()
    try {
      const { config, path: read, origins, notices, warnings } = await checkFiles(await loadConfig({ path }))
      const configuration = maskConfiguration(config)
      const sources = Object.fromEntries(origins)
      const redirect_uri = signInOf(config)?.redirectUri
      this.printJson({
        valid: true,
        path: read ?? null,
        notices,
        warnings,
        configuration,
        sources,
        redirect_uri,
      })
    } catch (error) {
      if (!(error instanceof ConfigurationInvalid)) throw error
      process.exitCode = 1
      this.printJson({ valid: false, faults: error.faults })
    }
  }
}

/**
 * Adds the warnings about the certificate and plugin files that the settings refer to.
 * @throws {ConfigurationInvalid} for certificates that don't match, and for a plugin that fails to load
 */
async function checkFiles(loaded: LoadedConfig): Promise<LoadedConfig> {
  const { config, path, warnings } = loaded
  const plugins = await checkPlugins(config, path)
  const errors = [...(await certificateErrors(config)), ...plugins.faults]
  if (errors.length > 0) throw new ConfigurationInvalid(errors)
  return {
    ...loaded,
    warnings: [...warnings, ...plugins.warnings, ...(await certificateWarnings(config, systemClock.now()))],
  }
}

async function checkPlugins(config: Config, path: string | undefined) {
  const issues: Record<'faults' | 'warnings', ConfigIssue[]> = { faults: [], warnings: [] }
  if (config.custom_plugins.length === 0 && !config.plugin_servers) return issues
  const { isOptional, loadUsablePlugins, serverWarnings } = await import('../src/node/host/plugins.ts')
  const { plugins, failures } = await loadUsablePlugins(config, path)
  for (const reason of serverWarnings(plugins, config))
    issues.warnings.push({ property: 'plugin_servers', reason })
  for (const [entry, error] of failures) {
    issues[isOptional(entry, config) ? 'warnings' : 'faults'].push({
      property: config.custom_plugins.includes(entry) ? 'custom_plugins' : 'plugin_servers',
      reason: describeError(error),
      remedy: error instanceof TroopError ? error.hint : undefined,
    })
  }
  return issues
}
