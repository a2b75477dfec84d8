// Compares versions of Troop, such as 0.10.0 and 0.11.0, by their numbers.

export function isOlderVersion(version: string, other: string): boolean {
  return version.localeCompare(other, 'en', { numeric: true }) < 0
}
