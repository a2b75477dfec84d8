/**
 * Returns the form in which names of hosts are compared: in lower case (RFC 4343), and without the dot of the root. Servers
 * behind the gateway take `Shop.example.` for `shop.example`, so the spelling must not choose the route.
 */
export function comparedName(name: string): string {
  const lower = name.toLowerCase()
  return lower.endsWith('.') ? lower.slice(0, -1) : lower
}
