// Reads and validates configuration files in the formats of Kong and decK, without access to a datastore.

import { yieldToEventLoop } from '../../base/event-loop.ts'
import { isObject, type Json } from '../../base/json.ts'
import type { GatewayModel } from '../../model/model.ts'
import { configuredKinds } from '../../model/stored.ts'
import { findDuplicates } from './checks/duplicates.ts'
import { EntryWarnings } from './checks/entry-warnings.ts'
import { checkUnfilledPlaceholders } from './checks/unfilled-placeholders.ts'
import type { Entry, Omission } from './entry.ts'
import { type FileFault, FileInvalid, FileWarning } from './errors.ts'
import { omissionErrors } from './planning/omissions.ts'
import { EntryCollector, unsupportedKinds } from './reading/entries.ts'
import { EntryValidator } from './reading/entry-validator.ts'
import { FileSecrets } from './reading/file-secrets.ts'
import { headerFields, readHeader } from './reading/header.ts'
import { withoutRepeatedLinks } from './reading/links.ts'
import { type OtherRows, readOtherRows } from './reading/other-rows.ts'
import { type Environment, Placeholders } from './reading/placeholders.ts'
import { Report } from './reading/report.ts'
import { type FileLimits, type InputFile, nodeLimits, readValues } from './reading/values.ts'
import { type Content, type Member, membersOf, merge } from './yaml/source-locations.ts'

/**
 * Validating this many entries and filling in their defaults takes about 20 ms. Reading then yields to the
 * event loop, so the node stays responsive.
 */
const entriesPerTick = 200

export interface ReadOptions {
  readonly model: GatewayModel
  readonly environment: Environment
  /** Whether `$X` and `${X}` are filled from the environment, besides decK's `${{ env "DECK_X" }}`. */
  readonly fillsAll?: boolean
  /** Default: `nodeLimits`. */
  readonly limits?: FileLimits | undefined
  /**
   * True if the caller goes on to build a plan. The plan also sees the stored entities, so warnings about
   * entities that cannot work are left to it.
   */
  readonly isPlanned?: boolean
  /** See `Write.keepsUnsafe`. */
  readonly keepsUnsafe?: boolean
}

export interface GatewayFiles {
  /** The `select_tags` of all files, including files without entities. */
  readonly selectedTags: readonly string[]
  /** The entries are complete only if `errors` is empty. */
  readonly entries: readonly Entry[]
  readonly errors: readonly FileFault[]
  /** Includes references to entities outside the files, which only the datastore can resolve. */
  readonly warnings: readonly FileFault[]
  /**
   * Every use of an unsupported plugin, vault or list. The `not-supported` errors only summarize these uses.
   */
  readonly omissions: readonly Omission[]
  readonly otherRows: OtherRows
  readonly secrets: FileSecrets
}

/** Reads the files as one configuration, so an entity can refer to an entity in another file. */
export async function readGateway(
  files: readonly InputFile[],
  {
    model,
    environment,
    fillsAll = false,
    limits = nodeLimits,
    isPlanned = false,
    keepsUnsafe = false,
  }: ReadOptions,
): Promise<GatewayFiles> {
  const report = new Report()
  const placeholders = new Placeholders(environment, fillsAll)
  const allKinds = [...configuredKinds(model.entities), ...unsupportedKinds]
  const roots = files.flatMap((file) => readRoot(file, allKinds, placeholders, report, limits))

  const collector = new EntryCollector(model, report, limits)
  const shared = roots.reduce<Content>((all, root) => merge(all, root, true), { value: {} })
  const selectedTags: string[] = []
  for (const root of roots) {
    const header = readHeader({ ...root, ...merge(root, shared, true) }, allKinds, report)
    selectedTags.push(...header.tags)
    for (const [name, list] of membersOf(root))
      if (allKinds.includes(name as string)) collector.add(name as string, list, header)
  }

  const { entries: collected, omissions } = collector
  const completion = new EntryValidator(model, report, collected, keepsUnsafe)
  for (const [number, entry] of collected.entries()) {
    if (number % entriesPerTick === entriesPerTick - 1) await yieldToEventLoop()
    await completion.complete(entry)
  }
  const entries = withoutRepeatedLinks(collected)
  findDuplicates(entries, report)
  if (!isPlanned) {
    const checks = EntryWarnings.ofEntries(entries.filter((entry) => completion.isValid(entry)))
    for (const warning of await checks.find(model)) report.addIssue(warning)
  }
  checkUnfilledPlaceholders(entries, report)
  for (const issue of omissionErrors(omissions)) report.addIssue(issue)
  const otherRows = readOtherRows(roots, report)
  const { issues } = report
  return {
    selectedTags,
    otherRows,
    entries,
    omissions,
    secrets: new FileSecrets(placeholders, entries),
    errors: issues.filter((issue) => !(issue instanceof FileWarning)),
    warnings: issues.filter((issue) => issue instanceof FileWarning),
  }
}

/**
 * Returns the top-level map of a file. Reports an error and returns an empty list if the file is unusable.
 */
function readRoot(
  file: InputFile,
  kinds: readonly string[],
  placeholders: Placeholders,
  report: Report,
  limits: FileLimits,
): Member[] {
  try {
    const root = readValues(file, placeholders, report, limits)
    const problem = describeWrongFileType(root.value, kinds)
    if (problem === undefined) return [root]
    const hint =
      problem === settingsFileMessage ? `to check them, run: troop check -c ${file.name}` : undefined
    throw new FileInvalid(`${file.name} ${problem}`, { file: file.name }, hint)
  } catch (error) {
    if (!(error instanceof FileInvalid)) throw error
    report.addIssue(error)
    return []
  }
}

const settingsFileMessage = 'contains node settings, not services and routes'
const openApiHint =
  'create routes from it with "deck file openapi2kong", or put it in api_spec of the oas-validation plugin'
const settingNames =
  /_listen(_ssl)?$|^(nginx|postgres|database|cassandra|cluster|workers|working_dir|custom_plugins)$/

/**
 * Returns why a file is not a gateway configuration, or undefined if it is one. Other kinds of files are
 * often named kong.yml too.
 */
function describeWrongFileType(root: Json, kinds: readonly string[]): string | undefined {
  if (root === null) return 'is empty'
  if (!isObject(root)) return 'must have top-level keys, such as "services:"'
  const names = Object.keys(root)
  // Swagger's `parameters` is also a key of Kong's files, so these two checks come first.
  if (names.includes('openapi')) return `is an OpenAPI document, not a gateway configuration: ${openApiHint}`
  if (names.includes('swagger'))
    return `is a Swagger document, not a gateway configuration: convert it to OpenAPI 3, and then ${openApiHint}`
  if (names.some((name) => name in headerFields || kinds.includes(name))) return undefined
  if (names.includes('apiVersion')) return 'contains Kubernetes manifests, not services and routes'
  if (names.some((name) => settingNames.test(name))) return settingsFileMessage
  return `has ${names.slice(0, 3).join(', ')} at the top level, but no services, routes or other entities`
}
