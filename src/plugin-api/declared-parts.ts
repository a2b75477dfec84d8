// Reads the members `adminRoutes` and `metrics` of a plugin. A plugin that is older than these members can have one of the same
// name for a purpose of its own, such as a counter. Only a list with objects is meant for Troop.
import { isObject } from '../base/json.ts'
import type { Plugin } from './plugin.ts'

export function declaredRoutes({ adminRoutes }: Plugin): NonNullable<Plugin['adminRoutes']> {
  return declared(adminRoutes)
}

export function declaredMetrics({ metrics }: Plugin): NonNullable<Plugin['metrics']> {
  return declared(metrics)
}

function declared<Part>(member: readonly Part[] | undefined): readonly Part[] {
  return Array.isArray(member) && member.some(isObject) ? member : []
}
