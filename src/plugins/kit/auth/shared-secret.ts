// The secrets with which consumers sign, for jwt and hmac-auth. They can come from a vault.
import type { Row } from '../../../base/json.ts'
import { sharedSecret } from '../../../model/fields.ts'
import { isMeantAsReference } from '../../../model/tables/reference-text.ts'
import { type AccessTools, Refusal } from '../../api/plugin.ts'

const fields = { secret: sharedSecret }

/**
 * Returns the credential with its vault reference resolved. The result is the same object until the
 * credential or the vault value changes.
 * @throws {Refusal} 503 if the reference has no value, as no signature can be checked then
 */
export function withSharedSecret(credential: Row, vaults: AccessTools['vaults']): Row {
  if (!isMeantAsReference(credential.secret)) return credential
  const filled = vaults?.fill(credential, fields, { name: 'credential', id: credential.id ?? null })
  if (!filled?.secret || isMeantAsReference(filled.secret))
    throw new Refusal(503, 'A secret that this request needs is not available')
  return filled
}
