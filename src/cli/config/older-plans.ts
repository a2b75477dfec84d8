// Nodes before 0.8.0 send the values in a plan unmasked, so the command masks those that may be secrets.
import { type Json, mapStrings, stringsIn } from '../../base/json.ts'
import type { ConfigurationRequest, ReportedChange } from '../../reports/configuration-change.ts'
import { isOlderThan } from '../admin-client.ts'

const mask = '******'

/** The command lacks that node's schemas, so it treats every string in these fields as a secret. */
const mayHoldSecrets = /^(?:config|healthchecks)\b/

export function maskForOlderNodes(
  changes: ReportedChange[],
  headers: Headers,
  { show_secrets, environment = {} }: Partial<ConfigurationRequest>,
): ReportedChange[] {
  if (show_secrets || !isOlderThan(headers, '0.8.0')) return changes
  const variables = Object.values(environment).filter(Boolean)
  const isSecret = (path: string, values: Json) =>
    stringsIn(values).some((text) => mayHoldSecrets.test(path) || variables.some((one) => text.includes(one)))
  return changes.map((change) => {
    const fields = Object.entries(change.fields).map(([path, { old, new: next }]) => [
      path,
      isSecret(path, [old, next]) ? mapStrings({ old, new: next }, () => mask) : { old, new: next },
    ])
    return { ...change, fields: Object.fromEntries(fields) }
  })
}
