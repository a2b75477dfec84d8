// The tags that concern zones. They are tags and not fields, since decK and Kong's other clients drop unknown
// fields.

interface Tagged {
  readonly tags?: readonly string[] | null
}

export const sameZoneTag = 'prefer-same-zone'

export function prefersSameZone({ tags }: Tagged): boolean {
  return tags?.some((tag) => tag?.trim().toLowerCase() === sameZoneTag) ?? false
}

/** Returns the zone in a target's first tag such as `zone:fra`. */
export function taggedZone({ tags }: Tagged): string | undefined {
  return tags?.map((tag) => /^ *zone: *(\S+) *$/i.exec(tag)?.[1]?.toLowerCase()).find((zone) => zone)
}
