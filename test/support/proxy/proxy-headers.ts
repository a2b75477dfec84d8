// Headers of the PROXY protocol, as load balancers send them.

/** Version 1. */
export function textHeader(client: string): Buffer {
  const [family, destination] = client.includes(':') ? ['TCP6', '2001:db8::9'] : ['TCP4', '192.0.2.9']
  return Buffer.from(`PROXY ${family} ${client} ${destination} 4711 443\r\n`)
}

/**
 * Version 2. All arguments are in hexadecimal digits.
 * @param kind  the two bytes for version, command, family and transport
 */
export function binaryHeader(kind: string, rest = ''): Buffer {
  const length = (rest.length / 2).toString(16).padStart(4, '0')
  return Buffer.from(`0d0a0d0a000d0a515549540a${kind}${length}${rest}`, 'hex')
}

/** From 203.0.113.7:4711 to 192.0.2.9:443. */
export const ipv4Block = 'cb007107c0000209126701bb'

/** From [2001:db8::7]:4711 to [2001:db8::9]:443. */
export const ipv6Block = `20010db8${'7'.padStart(24, '0')}20010db8${'9'.padStart(24, '0')}126701bb`

/** The extensions for the server name `test` and for the id of an endpoint of AWS. */
export const extensions = '02000474657374ea0003016964'
