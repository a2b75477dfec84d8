// Decides from an OpenID Connect issuer's claims who a person is, and which roles the person has.
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { type Role, roleNames } from '../../reports/users.ts'

export interface ClaimRules {
  /** The claim that names the person. */
  readonly adminClaim: string
  /** The path of the claim with the groups. */
  readonly groupsClaim: readonly string[]
  readonly roles: readonly (readonly [groupOrAddress: string, role: Role])[]
  /** True if groups in Kong's format (`kongGroups`) grant no role. */
  readonly onlyMappedRoles?: boolean | undefined
}

export interface Person {
  readonly name: string
  readonly subject: string
  /** Not empty. */
  readonly roles: readonly Role[]
}

/** Groups of the form `<workspace>:<role>`, for users of Kong Enterprise. The only workspace is `default`. */
const kongGroups = roleNames.map((role) => [`default:${role}`, role] as const)

/**
 * Names reach terminals and history, where control characters and invisible ones could fake a line or another
 * person. A subject has at most 255 characters (OpenID Connect Core, 2), and an email address has fewer.
 */
const printable = /^(?! )[^\p{C}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]{1,255}(?<! )$/u

/** `refusal` is the error message that the person sees. */
export function personOf(claims: JsonObject, rules: ClaimRules): Person | { readonly refusal: string } {
  const { adminClaim } = rules
  const name = adminClaim === 'email' ? verifiedAddressOf(claims) : claimAt(claims, [adminClaim])
  const subject = claims.sub
  if (name === undefined) return { refusal: missingName(claims, adminClaim) }
  if (!isPrintable(name)) return { refusal: unprintable(adminClaim) }
  if (!isPrintable(subject)) return { refusal: unprintable('sub') }
  const roles = rolesOf(claims, rules)
  if (roles.length > 0) return { name, subject, roles }
  const reason =
    groupsOf(claims, rules).length > 0 ? 'none of the groups grants one' : missingGroups(claims, rules)
  return { refusal: `${name} has no role on this gateway: ${reason}` }
}

/**
 * Keycloak writes the group `a` as `/a`. A subgroup keeps its parents, so it cannot be mistaken for another
 * group.
 */
export function groupsOf(claims: JsonObject, { groupsClaim }: ClaimRules): string[] {
  const groups = [claimAt(claims, groupsClaim)].flat()
  return groups.filter((group) => typeof group === 'string').map(withoutRoot)
}

/** A name with `@` is an email address and never a group, unless it begins with a slash. */
function rolesOf(claims: JsonObject, rules: ClaimRules): Role[] {
  const [groups, address] = [groupsOf(claims, rules), verifiedAddressOf(claims)]
  const held = [...(rules.onlyMappedRoles ? [] : kongGroups), ...rules.roles].filter(([name]) =>
    /^(?!\/).*@/.test(name) ? inLowerCase(name) === address : groups.includes(withoutRoot(name)),
  )
  return roleNames.filter((role) => held.some(([, given]) => given === role))
}

/** Many issuers let people type any address. Amazon Cognito sends the flag as a string. */
function verifiedAddressOf({ email, email_verified: flag }: JsonObject): string | undefined {
  return typeof email === 'string' && (flag === true || flag === 'true') ? inLowerCase(email) : undefined
}

/** `toLowerCase` would also turn the Kelvin sign into k, and so one address into another. */
function inLowerCase(address: string): string {
  return address.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
}

function withoutRoot(group: string): string {
  return group.replace(/^\//, '')
}

function claimAt(value: Json | undefined, [step, ...rest]: readonly string[]): Json | undefined {
  if (step === undefined) return value ?? undefined
  return isObject(value) && Object.hasOwn(value, step) ? claimAt(value[step], rest) : undefined
}

function isPrintable(value: Json | undefined): value is string {
  return typeof value === 'string' && printable.test(value)
}

function missingName({ email, email_verified: flag }: JsonObject, claim: string): string {
  if (claim !== 'email' || typeof email !== 'string')
    return `The issuer did not send the ${claim} claim: check scopes and admin_claim in admin_gui_auth_conf`
  return flag === undefined
    ? 'The issuer does not report whether your email address is verified. Configure it to send email_verified, or set admin_claim in admin_gui_auth_conf to a claim that users cannot edit, such as preferred_username in Entra ID'
    : 'The issuer has not verified your email address. Verify it with the issuer, then sign in again'
}

/** Other programs write a path with dots. Here a dot is a part of a name, as in the URLs that Auth0 wants. */
function missingGroups(claims: JsonObject, { groupsClaim }: ClaimRules): string {
  // OpenID Connect Core, 5.6.2.
  if (claimAt(claims, ['_claim_names', ...groupsClaim.slice(0, 1)]) !== undefined)
    return 'the issuer sent only a reference to the groups, as Entra ID does for more than 200 groups. Configure it to send only the groups assigned to the application'
  const steps = groupsClaim.flatMap((step) => step.split('.'))
  return steps.length > groupsClaim.length && claimAt(claims, steps) !== undefined
    ? `write authenticated_groups_claim as the list ${JSON.stringify(steps)}, without dots`
    : `the issuer did not send any groups in the ${groupsClaim.join('.')} claim`
}

function unprintable(claim: string): string {
  return `The ${claim} claim must be a string of 1 to 255 visible characters`
}
