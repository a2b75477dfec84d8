// A command that only talks to a running node needs only the settings that find it. So a mistake that was
// made since the start does not keep a supervisor from stopping the node.
import { NodeClient } from '../node/host/node-client.ts'
import { type LoadedConfig, loadConfigWithErrors } from '../settings/config.ts'
import { type ConfigIssue, ConfigurationInvalid, describeIssues } from '../settings/errors.ts'
import { Printer } from './printer.ts'

/** @throws {ConfigurationInvalid} if the settings have errors, and do not lead to a running node */
export async function loadForRunningNode(options: { path?: string | undefined } = {}): Promise<LoadedConfig> {
  const { faults, ...loaded } = await loadConfigWithErrors(options)
  if (faults.length === 0) return loaded
  const mayMeanOtherNode =
    faults.some(concernsWorkingDir) ||
    (!loaded.origins.has('working_dir') && faults.some(looksLikeFolderSetting))
  if (mayMeanOtherNode || !(await NodeClient.find(loaded.config.working_dir)))
    throw new ConfigurationInvalid(faults)
  const printer = new Printer(process.stderr)
  for (const { cause, remedies } of describeIssues(faults)) printer.line('warn', cause, remedies)
  return loaded
}

/** Names such as `data_dir` differ too much from `working_dir` for it to be suggested as the correction. */
function looksLikeFolderSetting({ property }: ConfigIssue): boolean {
  return /dir|folder|home/i.test(property)
}

/** The default folder may belong to another node. The remedy for a misspelt setting has its right name. */
function concernsWorkingDir({ property, remedy = '' }: ConfigIssue): boolean {
  return /working_dir|kong_prefix|kong_env/i.test(`${property} ${remedy}`)
}
