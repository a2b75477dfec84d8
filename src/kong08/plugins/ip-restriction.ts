// ip-restriction as in Kong 0.8 (kong/plugins/ip-restriction): it takes either a whitelist or a blacklist,
// and has its own error response.

import type { Json, JsonObject } from '../../base/json.ts'
import { validateRange } from '../../base/net/address-list.ts'
import type { FieldVerdict } from '../../model/tables/define.ts'
import { Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { validatePreparation } from '../../plugins/kit/preparation.ts'
import { addressRule } from '../../plugins/shipped/ip-restriction/ip-restriction.ts'

export const ipRestriction = defineShippedPlugin({
  name: 'ip-restriction',
  priority: 990,
  traits: { plainFields: ['whitelist', 'blacklist'] },
  foresees: true,
  config: {
    whitelist: {
      type: 'array',
      check: checkRanges,
      example: ['10.0.0.0/8', 'fd00::/8'],
      help: 'addresses and ranges that are allowed; all others are rejected',
    },
    blacklist: {
      type: 'array',
      check: checkRanges,
      help: 'addresses and ranges that are rejected',
    },
  },
  example: { whitelist: ['10.0.0.0/8'] },
  checkConfig({ whitelist, blacklist }) {
    const [white, black] = [rangesOf(whitelist).length > 0, rangesOf(blacklist).length > 0]
    if (white && black) return 'you cannot set both a whitelist and a blacklist'
    return white || black ? undefined : 'you must set at least a whitelist or blacklist'
  },
  checkStored: (config) => validatePreparation(() => mayPass(config)),
  phases: {
    access({ clientAddress }, config) {
      if (!mayPass(config)(clientAddress)) throw new Refusal(403, 'Your IP address is not allowed')
      return undefined
    },
  },
})

/** If a row written by hand has both lists, the whitelist applies. */
const mayPass = addressRule(({ whitelist, blacklist }: JsonObject) => {
  const allow = rangesOf(whitelist)
  return { allow, deny: allow.length > 0 ? [] : rangesOf(blacklist) }
})

function checkRanges(value: Json): FieldVerdict {
  for (const text of rangesOf(value)) {
    const error = validateRange(text)
    if (error !== undefined) return { error: `cannot parse '${text}': ${error}` }
  }
  return undefined
}

function rangesOf(list: Json | undefined): readonly string[] {
  return (list ?? []) as readonly string[]
}
