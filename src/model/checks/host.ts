// Host names and IP addresses with an optional port, read as Kong 3.9 reads them (kong/tools/ip.lua): every
// host that Kong stores has to pass here too. Unlike Kong, Troop keeps the leading zeros of an IPv4 address.
import { isIPv6 } from 'node:net'
import { Fault } from '../fault.ts'

export interface Host {
  readonly kind: 'name' | 'ipv4' | 'ipv6'
  /** An IPv6 address has its eight groups in full, without brackets. */
  readonly host: string
  readonly port: number | undefined
}

/** @returns  the host, or the reason why `text` is not a host */
export function parseHost(text: string): Host | Fault {
  if (text.split(':').length > 2) return parseIPv6(text)
  const [, host = '', digits] = /^(.*?)(?::(\d*))?$/s.exec(text) ?? []
  const isAddress = /^[\d.]+$/.test(host)
  const issue = isAddress ? validateIPv4(host) : validateName(host)
  if (issue) return issue
  return withPort(isAddress ? 'ipv4' : 'name', host, digits)
}

function parseIPv6(text: string): Host | Fault {
  const [, bracketed, digits, plain] = /^(?:\[([^\]]*)\](?::(\d*))?|(.*))$/s.exec(text) ?? []
  const address = bracketed ?? plain ?? ''
  return isIPv6(address) && !address.includes('%')
    ? withPort('ipv6', expandIPv6(address), digits)
    : new Fault('ipv6', text)
}

function withPort(kind: Host['kind'], host: string, digits: string | undefined): Host | Fault {
  const port = digits === undefined ? undefined : Number(digits)
  if (digits === '' || (port !== undefined && port > 65_535)) return new Fault('port-number')
  return { kind, host, port }
}

function validateIPv4(host: string): Fault | undefined {
  const parts = host.split('.')
  const valid = parts.length === 4 && parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) < 256)
  return valid ? undefined : new Fault('ipv4', host)
}

/** Labels may begin with a dash, but not end with one. */
function validateName(host: string): Fault | undefined {
  const labels = host.replace(/\.$/, '').split('.')
  const valid = labels.every((label) => /^[\w-]*\w$/.test(label))
  return valid ? undefined : new Fault('hostname', host)
}

function expandIPv6(address: string): string {
  const withoutIPv4 = address.replace(/(\d+)\.(\d+)\.(\d+)\.(\d+)$/, (_, ...parts: string[]) => {
    const [a = 0, b = 0, c = 0, d = 0] = parts.slice(0, 4).map(Number)
    return `${(a * 256 + b).toString(16)}:${(c * 256 + d).toString(16)}`
  })
  const [head = '', tail] = withoutIPv4.split('::')
  const first = head === '' ? [] : head.split(':')
  const last = tail === undefined || tail === '' ? [] : tail.split(':')
  const zeros = Array<string>(8 - first.length - last.length).fill('0')
  return [...first, ...zeros, ...last].map((group) => group.toLowerCase().padStart(4, '0')).join(':')
}
