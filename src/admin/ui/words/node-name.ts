import { cluster } from '../state/cluster.ts'

/** Shortens `<host>_<address>_<id>` to the host, with the port if another node runs on the same one. */
export function nodeName(name: string): string {
  const members = cluster.value?.data ?? []
  const [, host = name, first = ''] = /^(.+)_([^_]+)_[\da-f]+$/.exec(name) ?? []
  // A node keeps its name when its address changes.
  const address = members.find((member) => member.name === name)?.address ?? first
  const others = members.filter((other) => other.name.startsWith(`${host}_`) && other.address !== address)
  if (others.length === 0) return host
  const port = address.replace(/^.*:/, ':')
  return others.some((other) => other.address.endsWith(port)) ? address : host + port
}
