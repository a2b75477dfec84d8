// Rejects an unsubstituted placeholder, such as `${KEY}` or `!ENV KEY`, where its literal text would become a
// secret or disable a security plugin. In other fields, values.ts only warns about it.

import { isPlaceholder, looksLikePlaceholder } from '../../../base/placeholder.ts'
import { printPath } from '../../../model/checks/warnings.ts'
import { RecordFaults } from '../../../model/fault.ts'
import { chooseShape } from '../../../model/model.ts'
import type { Field } from '../../../model/schema.ts'
import { secretsGrantAccess } from '../../../model/secrets/placeholder-secrets.ts'
import { type Entry, labelOf } from '../entry.ts'
import { type FileFault, FileInvalid, type IssueLocation, ValueDoubtful } from '../errors.ts'
import type { Report } from '../reading/report.ts'
import { locationOf, type Member, membersOf } from '../yaml/source-locations.ts'
import { isUnknownTag } from '../yaml/syntax.ts'

/** A value inside an entry, with its path. */
interface EntryValue {
  readonly path: readonly (string | number)[]
  readonly member: Member
  /** Whether the value is a secret field or lies inside one. */
  readonly isSecret: boolean
}

/** A word after a dollar sign may be a real password with `$` for S, as in `$ECRET1` or `$uper_secret`. */
const dollarWord = /^\$\w+$/
/**
 * A `$word` counts as a variable if it has capitals joined by underscores, or a suffix such as KEY or
 * TOKEN.
 */
const variableName = /^\$[A-Z\d]*_[A-Z\d_]+$|(?:KEY|TOKEN|SECRET|PASS|PASSWORD|_key|_token|_password)$/

/**
 * A wrong value in these plugin fields admits callers that should be rejected, or shares a cached response
 * between them.
 */
const securityFields: readonly unknown[] = ['deny', 'trigger', 'vary_headers', 'vary_query_params']

/**
 * A wrong value in these fields keeps a route from matching, so a route without its plugins may take the
 * requests.
 */
const routeMatchFields: readonly unknown[] = ['hosts', 'paths', 'methods', 'headers', 'snis', 'expression']

const substitutionHint =
  'use $NAME and substitute it from the environment with --env or the apply_env setting'

export function checkUnfilledPlaceholders(entries: readonly Entry[], report: Report): void {
  const plugins = entries.filter(({ entity }) => entity.name === 'plugins')
  const withPlugins = new Set<unknown>(plugins.flatMap(({ references }) => [...references.values()]))
  for (const entry of entries) {
    for (const value of suspectValuesOf(entry)) {
      const hasPlugins = withPlugins.has(entry) || withPlugins.has(entry.references.get('service'))
      const location = { ...locationOf(value.member), entity: labelOf(entry), field: printPath(value.path) }
      const issue = isUnknownTag(value.member.tag)
        ? unknownTagIssue(entry, value, hasPlugins, location)
        : placeholderIssue(entry, value.member, location)
      if (issue) report.addIssue(issue)
    }
  }
}

/** The messages do not quote the value, because it may be a real secret after all. */
function placeholderIssue(
  entry: Entry,
  { value, tag }: Member,
  location: IssueLocation,
): FileFault | undefined {
  if (!secretsGrantAccess(entry.entity, entry.fields)) return undefined
  const text = String(value).trim()
  if (tag === '!!str' || (dollarWord.test(text) && !variableName.test(text)))
    return new ValueDoubtful(
      'this looks like a placeholder, but it is used literally as the secret',
      location,
    )
  const hint = `enter the secret, or ${substitutionHint}; if this is the real secret, prefix it with !!str`
  return new FileInvalid(
    'this placeholder was not substituted and would be used literally as the secret',
    location,
    hint,
  )
}

function unknownTagIssue(
  entry: Entry,
  value: EntryValue,
  hasPlugins: boolean,
  location: IssueLocation,
): FileFault | undefined {
  if (!value.isSecret && !affectsSecurity(entry, value, hasPlugins)) return undefined
  const effect = value.isSecret
    ? 'would be used literally as the secret'
    : 'could let requests bypass a plugin'
  const message = `the tag ${value.member.tag} is unknown, and the text after it ${effect}`
  return new FileInvalid(message, location, `remove the tag from the value, or ${substitutionHint}`)
}

function affectsSecurity(
  { entity }: Entry,
  { path: [first, second] }: EntryValue,
  hasPlugins: boolean,
): boolean {
  if (entity.name === 'routes') return hasPlugins && routeMatchFields.includes(first)
  if (entity.name === 'plugins') return first === 'config' && securityFields.includes(second)
  return entity.name === 'acls' && first === 'group'
}

/** Returns the values that have an unknown tag, and the secrets that look like a placeholder. */
function suspectValuesOf({ entity, fields, source }: Entry): EntryValue[] {
  const shape = chooseShape(entity, fields, undefined)
  if (shape instanceof RecordFaults) return []
  const found: EntryValue[] = []
  // Few values are suspect, so only these get a copy of the path.
  const path: (string | number)[] = []
  const visit = (
    field: Field | undefined,
    step: string | number,
    member: Member,
    isSecret: boolean,
  ): void => {
    path.push(step)
    if (isSuspect(member, isSecret)) found.push({ path: [...path], member, isSecret })
    membersOf(member).forEach((inner, name) => {
      const part = nestedFieldOf(field, name)
      visit(part, name, inner, isSecret || part?.encrypted === true)
    })
    path.pop()
  }
  membersOf(source).forEach((member, name) => {
    const field = shape.fields[name]
    if (field) visit(field, name, member, field.encrypted ?? entity.secrets?.includes(String(name)) ?? false)
  })
  return found
}

function nestedFieldOf(field: Field | undefined, name: string | number): Field | undefined {
  return field?.elements ?? field?.values ?? field?.fields?.[name]
}

function isSuspect({ value, tag, isFilled }: Member, isSecret: boolean): boolean {
  if (isFilled) return false
  if (isUnknownTag(tag)) return true
  if (!isSecret || typeof value !== 'string') return false
  return tag === '!!str' ? isPlaceholder(value) : looksLikePlaceholder(value)
}
