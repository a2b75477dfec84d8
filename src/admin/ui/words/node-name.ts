import { cluster } from '../state/cluster.ts'

/**
 * Shortens a node name of the form `<host>_<address>_<id>` to the host. If another node runs on the same
 * host, appends the port, or the start of a data plane's id.
 */
export function nodeName(name: string): string {
  const members = cluster.value?.data ?? []
  const [, host = name, first = '', id = ''] = /^(.+)_([^_]+)_([\da-f]+)$/.exec(name) ?? []
  if (first === 'data-plane') {
    const isShared = members.some((other) => other.name !== name && other.name.startsWith(`${host}_`))
    return isShared ? `${host}/${id.slice(0, 4)}` : host
  }
  // A node keeps its name when its address changes.
  const address = members.find((member) => member.name === name)?.address ?? first
  const others = members.filter((other) => other.name.startsWith(`${host}_`) && other.address !== address)
  if (others.length === 0) return host
  const port = address.replace(/^.*:/, ':')
  return others.some((other) => other.address.endsWith(port)) ? address : host + port
}
