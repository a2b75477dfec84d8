/**
 * Returns the form in which names of hosts are compared: in lower case (RFC 4343), and without the dot of the
 * root. Servers behind the gateway take `Shop.example.` for `shop.example`, so the spelling must not choose
 * the route. Some of them drop any number of final dots.
 */
export function comparedName(name: string): string {
  const lower = name.toLowerCase()
  let end = lower.length
  while (lower[end - 1] === '.') end--
  return lower.slice(0, end)
}
