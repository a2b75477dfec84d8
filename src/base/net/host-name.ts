/**
 * Normalizes a host name for comparison: lower case (RFC 4343), and without the trailing root dot. Upstream
 * servers treat `Shop.example.` as `shop.example`, so the spelling must not affect routing. Some of them drop
 * any number of trailing dots.
 */
export function normalizeHostName(name: string): string {
  const lower = name.toLowerCase()
  let end = lower.length
  while (lower[end - 1] === '.') end--
  return lower.slice(0, end)
}
