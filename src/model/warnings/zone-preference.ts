// Finds the mistakes that make an upstream's preference for a zone useless or harmful.
import { isIP } from 'node:net'
import { parseAddress } from '../../base/net/address.ts'
import { type ClusterZones, zoneFinder } from '../../base/net/zones.ts'
import { nearest } from '../../base/text.ts'
import type { TargetRow, UpstreamRow } from '../entity-rows.ts'
import { prefersSameZone, sameZoneTag, taggedZone } from '../zone-tags.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

/** The local zone is too small if an average remote zone has more than this multiple of its weight. */
const remoteWeightMax = 3

export type Mistake = Pick<EntityWarning, 'message' | 'hint'>
type Server = { readonly zone?: string | undefined; readonly weight: number }

const hashing: Mistake = {
  message: `${sameZoneTag} has no effect because hashing sends a given value to the same server from every zone`,
  hint: 'remove the tag, or choose another algorithm',
}

export function checkZones({ source }: CheckedRows, zones: ClusterZones | undefined): EntityWarning[] {
  const byUpstream = Map.groupBy(source.rowsOf('targets') as readonly TargetRow[], ({ upstream }) => upstream)
  return (source.rowsOf('upstreams') as readonly UpstreamRow[])
    .filter(prefersSameZone)
    .flatMap((upstream) => {
      const targets = byUpstream.get(upstream.id) ?? []
      const row = [upstream, ...targets].find(source.isWritten)
      if (!row) return []
      const isHashed = upstream.algorithm === 'consistent-hashing' && upstream.hash_on !== 'none'
      const mistakes = isHashed ? [hashing] : zones && findInTargets(targets, zones)
      return mistakes?.map((mistake) => ({ ...mistake, row, path: ['tags'] })) ?? []
    })
}

/**
 * Only DNS can show how many addresses a name has, and in which ranges. So `troop status` evaluates targets
 * with names.
 */
function findInTargets(targets: readonly TargetRow[], zones: ClusterZones): Mistake[] {
  const zoneOf = zoneFinder(zones.ranges ?? {})
  const servers = targets.map((row) => {
    const host = parseAddress(String(row.target))?.host ?? ''
    return { row, zone: taggedZone(row) ?? zoneOf(host), weight: row.weight ?? 100, isName: !isIP(host) }
  })
  const primaries = servers.filter(({ row, weight }) => weight > 0 && !row.failover)
  const canEvaluate = (localZone: string) =>
    !primaries.some(({ isName, zone }) => isName && (zone ? zone === localZone : zones.ranges))
  const undersizedZones = zones.ofNodes
    .filter(canEvaluate)
    .flatMap((localZone) => findUndersizedZone(primaries, localZone))
  return [...findUnknownZones(servers, zones), ...undersizedZones]
}

export function findUnknownZones(servers: readonly Server[], { ranges, ofNodes }: ClusterZones): Mistake[] {
  // Without ranges a zone needs no node, and real names differ by one letter. So only swapped letters count.
  const lettersOf = (zone: string) => [...zone].sort().join('')
  const isUnknown = (zone: string) =>
    ranges ? !Object.hasOwn(ranges, zone) : ofNodes.map(lettersOf).includes(lettersOf(zone))
  return [...new Set(servers.flatMap(({ zone }) => zone ?? []))]
    .filter((zone) => !ofNodes.includes(zone) && isUnknown(zone))
    .map((zone) => ({
      message: `a target has the tag zone:${zone}, but that zone is not used by any node or listed in the zones setting`,
      hint: 'correct the tag, or add the zone',
    }))
}

export function findUndersizedZone(primaries: readonly Server[], localZone: string): Mistake[] {
  const { near: local = [], far: remote = [] } = Object.groupBy(primaries, ({ zone }) =>
    zone === localZone ? 'near' : 'far',
  )
  const weightOf = (servers: readonly Server[]) => servers.reduce((sum, { weight }) => sum + weight, 0)
  const remoteZones = new Set(remote.map(({ zone }) => zone)).size
  if (weightOf(remote) <= remoteWeightMax * remoteZones * weightOf(local)) return []
  const message =
    weightOf(local) === 0
      ? `no target is in zone ${localZone}, so all requests from its nodes leave the zone`
      : `the targets in zone ${localZone} have a weight of ${weightOf(local)} out of ${weightOf(primaries)}, but receive all requests from its nodes`
  return [{ message, hint: 'add targets there, or correct the zones of nodes and targets' }]
}

export function checkZoneTags({ source }: CheckedRows): EntityWarning[] {
  return (source.rowsOf('upstreams') as readonly UpstreamRow[])
    .filter(source.isWritten)
    .flatMap((row) => findMisspeltTags(row).map((mistake) => ({ ...mistake, row, path: ['tags'] })))
}

export function findMisspeltTags(upstream: UpstreamRow): Mistake[] {
  if (prefersSameZone(upstream)) return []
  return (upstream.tags ?? [])
    .filter((tag) => tag && nearest(tag, [sameZoneTag]))
    .map((tag) => ({ message: `the tag ${tag} has no effect`, hint: `did you mean ${sameZoneTag}?` }))
}
