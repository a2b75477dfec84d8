// Checks the bodies of requests about users, with the error bodies of other entities.

import type { Input } from '../../admin/kong3/entity-writer.ts'
import { rejectWith, requireValid } from '../../admin/kong3/rejections.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { splitList } from '../../base/list.ts'
import { hashToken } from '../../model/entities/users.ts'
import { schemaViolation } from '../../model/errors.ts'
import { Fault, RecordFaults } from '../../model/fault.ts'
import { flag, integer, required, set, text } from '../../model/fields.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity, Fields } from '../../model/schema.ts'
import { isMeantAsReference } from '../../model/tables/reference-text.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import type { User } from '../../reports/user-reports.ts'
import { type Role, roleNames } from '../../reports/users.ts'
import type { NewUser, UserChange } from './user-api.ts'

const roles = set(text({ ...required, one_of: roleNames }), { ...required, default: [] })

const changeable = {
  enabled: flag(true),
  comment: text({ len_max: 1000 }),
  roles,
  // For credentials 0 means no expiry. A script that computes 0 must not get a token that is valid for ever.
  ttl: integer(1, 100_000_000),
} satisfies Fields

const creatable = {
  name: text({ ...required, len_max: 255, format: checkName }),
  user_token: text({ len_min: 32, len_max: 1000, format: checkToken }),
  ...changeable,
} satisfies Fields

export async function parseNewUser(model: GatewayModel, given: Input): Promise<NewUser> {
  const { user_token, ...user } = await parse(model, creatable, given)
  return { ...user, ...(user_token !== null && { user_token }) } as unknown as NewUser
}

/** Members that cannot change may be sent back as they are. */
export async function parseChange(
  model: GatewayModel,
  given: Input,
  user: User,
  tokenHash: string,
): Promise<UserChange> {
  const isUnchanged = (name: string, value: Json) =>
    name === 'user_token' ? hashToken(String(value)) === tokenHash : value === user[name as keyof User]
  const input: Record<string, Json> = {}
  for (const [name, value] of Object.entries(given.input)) {
    const isFixed = name === 'user_token' || (Object.hasOwn(user, name) && !Object.hasOwn(changeable, name))
    if (!isFixed) input[name] = value
    else if (!isUnchanged(name, value))
      rejectField(name, 'cannot be changed: add a second user, then delete this one')
  }
  const row = await parse(model, changeable, { ...given, input })
  return Object.fromEntries(Object.entries(row).filter(([name]) => name in input))
}

/** Kong's Go client repeats the user of the path in `name_or_id`. */
export async function parseRoles(model: GatewayModel, given: Input, user: User): Promise<readonly Role[]> {
  const { name_or_id: key = user.id, ...input } = given.input
  if (key !== user.name && String(key).toLowerCase() !== user.id)
    rejectField('name_or_id', 'must match the user in the path')
  const fields = { roles: { ...roles, default: null, len_min: 1 } }
  return (await parse(model, fields, { ...given, input })).roles as readonly Role[]
}

async function parse(model: GatewayModel, fields: Fields, { input, isForm }: Input): Promise<JsonObject> {
  const entity: Entity = { name: 'rbac_users', fields, secrets: ['user_token'] }
  // Kong takes several roles as one comma-separated string.
  const split = typeof input.roles === 'string' ? { ...input, roles: splitList(input.roles) } : input
  return requireValid(await model.prepare(entity, { input: split, isForm }), entity).row
}

/** A colon marks a sign-in, and a UUID in a path is treated as an id. */
function checkName(name: string): Fault | undefined {
  if (isUuid(name.toLowerCase())) return fieldError('cannot be a UUID')
  if (/^[\p{L}\p{N}_][\p{L}\p{M}\p{N}._@+'-]*$/u.test(name)) return undefined
  return fieldError("must start with a letter or digit, and contain only letters, digits and ._@+'-")
}

function checkToken(token: string): Fault | undefined {
  if (isMeantAsReference(token)) return fieldError('cannot be a vault reference: provide the token itself')
  return /^[\x21-\x7e]+$/.test(token) ? undefined : fieldError('must contain only visible ASCII characters')
}

function rejectField(name: string, text: string): never {
  return rejectWith(schemaViolation(RecordFaults.of({ [name]: fieldError(text) })))
}

function fieldError(text: string): Fault {
  return new Fault('plugin', text)
}
