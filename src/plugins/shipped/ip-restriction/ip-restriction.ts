// Allows or rejects requests and connections by client address.
import { isIP } from 'node:net'
import type { Json } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { AddressList } from '../../../base/net/address-list.ts'
import { ipRange } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { described, list, record, text } from '../../../model/fields.ts'
import { Refusal } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { validatePreparation } from '../../kit/preparation.ts'
import { forAllProtocols } from '../../kit/schema-fields.ts'

const ranges = list(text({ format: ipRange }))

export const ipRestriction = defineShippedPlugin({
  name: 'ip-restriction',
  about: {
    group: 'Allow or refuse',
    purpose: 'Allows or rejects clients based on their IP address.',
    usualFields: ['allow', 'deny'],
  },
  priority: 990,
  traits: { role: 'refuses', plainFields: ['allow', 'deny', 'message'] },
  streams: 'guards',
  foresees: true,
  schema: {
    fields: {
      protocols: { ...forAllProtocols.protocols, default: ['http', 'https', 'tcp', 'tls', 'grpc', 'grpcs'] },
      config: record({
        allow: described(ranges, 'The addresses and CIDR ranges to allow. If set, all others are rejected.'),
        deny: described(ranges, 'The addresses and CIDR ranges to reject, even if they are in `allow`.'),
        status: described(
          { type: 'number', required: false, check: errorStatus },
          'The status code for rejected requests, from 400 to 599. Defaults to 403.',
        ),
        message: described(
          text({ required: false }),
          "The message for rejected requests. The default message includes the client's address.",
        ),
      }),
    },
    entity_checks: [{ at_least_one_of: ['config.allow', 'config.deny'] }],
  },
  checkStored: (config) => validatePreparation(() => mayPass(config)),
  phases: { access: restrict, preread: restrict },
})

function restrict({ clientAddress }: { readonly clientAddress: string }, config: Restriction): undefined {
  if (mayPass(config)(clientAddress)) return undefined
  const { status, message } = config
  throw new Refusal(status ?? 403, message ?? `IP address not allowed: ${clientAddress}`)
}

interface Restriction extends Lists {
  readonly status: number | null
  readonly message: string | null
}

interface Lists {
  readonly allow?: readonly string[] | null
  readonly deny?: readonly string[] | null
}

/**
 * Returns a function that builds, for a configuration, a predicate for allowed addresses.
 * @param listsOf  may throw for malformed lists
 */
export function addressRule<Config extends object>(
  listsOf: (config: Config) => Lists,
): (config: Config) => (address: string) => boolean {
  return memoize((config) => {
    const { allow, deny } = listsOf(config)
    const [allowed, denied] = [new AddressList(allow ?? []), new AddressList(deny ?? [])]
    // A connection that its client has reset has no address any more, and could be from a denied address.
    return (address) =>
      isIP(address) !== 0 && !denied.has(address) && (!allow?.length || allowed.has(address))
  })
}

const mayPass = addressRule((config: Lists) => config)

function errorStatus(status: Json): Fault | undefined {
  const isError = Number.isInteger(status) && Number(status) >= 400 && Number(status) < 600
  return isError ? undefined : new Fault('between', 400, 599)
}
