// Reads the members `about`, `adminRoutes` and `metrics` of a plugin. A plugin that is older than these
// members can have one of the same name for a purpose of its own, such as a counter. Troop therefore ignores
// a value of another form.
import { isObject } from '../../base/json.ts'
import type { Plugin } from './plugin.ts'

export function declaredAbout({ about }: Plugin): NonNullable<Plugin['about']> {
  const { purpose, group, usualFields } = about ?? {}
  return {
    ...(isNonEmptyString(purpose) && { purpose }),
    ...(isNonEmptyString(group) && { group }),
    ...(Array.isArray(usualFields) && usualFields.every(isNonEmptyString) && { usualFields }),
  }
}

export function declaredRoutes({ adminRoutes }: Plugin): NonNullable<Plugin['adminRoutes']> {
  return declared(adminRoutes)
}

export function declaredMetrics({ metrics }: Plugin): NonNullable<Plugin['metrics']> {
  return declared(metrics)
}

function declared<Part>(member: readonly Part[] | undefined): readonly Part[] {
  return Array.isArray(member) && member.some(isObject) ? member : []
}

function isNonEmptyString(value: unknown): value is string {
  return typeof value === 'string' && value !== ''
}
