// Parses the setting `zones`.
import { isObject } from '../base/json.ts'
import { splitList } from '../base/list.ts'
import { rangesOverlap, validateRange } from '../base/net/address-list.ts'
import { type ZoneRanges, zoneName } from '../base/net/zones.ts'
import type { ConfigIssue } from './errors.ts'
import { parseMapping } from './mapping.ts'
import type { Values } from './settings.ts'

const remedy = 'use the form {ams: [10.1.0.0/16], fra: [10.2.0.0/16]}'

export function describeBadZoneName(name: string): string {
  return `"${name}" is not a valid zone name: use up to 63 letters, digits, ".", "_" and "-"`
}

/** @param raw  a mapping, or its text in YAML or JSON */
export function parseZoneRanges(raw: unknown): { value: ZoneRanges } | { reason: string; remedy?: string } {
  const mapping = typeof raw === 'string' ? parseMapping(raw) : raw
  if (!isObject(mapping) || Object.values(mapping).flat().some(isObject))
    return { reason: 'must map zone names to their addresses', remedy }
  const zones = new Map<string, readonly string[]>()
  for (const [name, given] of Object.entries(mapping)) {
    const zone = name.toLowerCase()
    const ranges = [given ?? []].flat().flatMap((text) => splitList(String(text)))
    if (!zoneName.test(zone)) return { reason: describeBadZoneName(name), remedy }
    if (zones.has(zone)) return { reason: `lists the zone ${zone} twice` }
    if (ranges.length === 0) return { reason: `the zone ${zone} has no addresses`, remedy }
    const reason = ranges.map((range) => findRangeProblem(range, zone, zones)).find((problem) => problem)
    if (reason) return { reason }
    zones.set(zone, ranges)
  }
  return { value: Object.fromEntries(zones) }
}

/** A misspelled zone would silently make all targets count as remote. */
export function zoneWarnings({ zone, zones }: Values): ConfigIssue[] {
  if (!zone || !zones || Object.hasOwn(zones, zone)) return []
  const reason = `${zone} is not in zones, so only targets with the tag zone:${zone} count as local`
  return [{ property: 'zone', reason, remedy: 'correct the name, or add its addresses to zones' }]
}

function findRangeProblem(
  range: string,
  zone: string,
  earlier: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  if (validateRange(range)) return `${range} of ${zone} is not a valid IP address or CIDR range`
  for (const [otherZone, ranges] of earlier) {
    const other = ranges.find((one) => rangesOverlap(one, range))
    if (other) return `${range} of ${zone} overlaps ${other} of ${otherZone}`
  }
  return undefined
}
