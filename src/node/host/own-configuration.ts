// Checks whether a node's configuration files could fill an empty datastore. If they cannot, the node must
// hold on to its local copy.

import { inlineFiles, type NamedFile, readFiles } from '../../admin/declarative/reading/input-files.ts'
import { parsePlainYaml } from '../../admin/declarative/yaml/plain-yaml.ts'
import { loadYaml } from '../../base/packages.ts'
import { decodeText } from '../../base/text-decoding.ts'
import type { Config } from '../../settings/config.ts'

/** A larger file is taken to have entities, because parsing it would block the agent. */
const parsedBytesMax = 64 * 1024

/** False if the node has no files to apply, or if they are unreadable or have no entities. */
export async function hasOwnConfiguration(config: Pick<Config, 'apply' | 'apply_text'>): Promise<boolean> {
  try {
    const files = [...(await readFiles(config.apply, process.cwd())), ...inlineFiles(config.apply_text)]
    return files.some(listsEntities)
  } catch {
    return false
  }
}

function listsEntities({ bytes }: NamedFile): boolean {
  if (bytes.length > parsedBytesMax) return true
  const text = decodeText(bytes) ?? ''
  if (hasPlainList(text)) return true
  const document = loadYaml().parseDocument(text, { merge: true, logLevel: 'silent' })
  // A placeholder without quotes is not valid YAML until it is filled in.
  if (document.errors.length > 0) return true
  return Object.entries(document.toJS({ maxAliasCount: -1 }) ?? {}).some(
    ([name, list]) => !name.startsWith('_') && Object.keys(list ?? []).length > 0,
  )
}

/** Most files pass this test, so the agent need not load the YAML library. */
function hasPlainList(text: string): boolean {
  const root = parsePlainYaml(text)
  if (root?.kind !== 'map') return false
  return root.pairs.some(
    ({ key, value }) =>
      key.kind === 'scalar' && /^[a-z]/.test(key.text) && value.kind === 'list' && value.items.length > 0,
  )
}
