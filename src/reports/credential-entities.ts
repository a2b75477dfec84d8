// The credential entity types that can be issued to consumers, as the Admin API lists them. For
// compatibility, fields may only be added.
import { z } from 'zod'
import { flag, listOf, text, textOrNull, texts } from './member-types.ts'

const credentialEntity = z.object({
  name: text.describe('its name in `/schemas`'),
  table: text.describe('its name in events'),
  paths: z
    .object({ all: text, owned: text })
    .describe("the last path segment, for listing all entities and for listing a consumer's"),
  key: textOrNull.describe(
    'the unique field that identifies an entity in addition to its ID; it may be a secret',
  ),
  secrets: texts.describe('the fields whose values are secret'),
  expires: flag.exactOptional().describe('true if its entities can have a `ttl`'),
})
export type CredentialEntity = z.infer<typeof credentialEntity>

export const credentialEntityList = z.object({ data: listOf(credentialEntity) })
export type CredentialEntityList = z.infer<typeof credentialEntityList>
