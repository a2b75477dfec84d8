// Creates a self-signed certificate, so that the TLS listener and links need no other program. Node can only
// read certificates, so this encodes the necessary fields of RFC 5280 in DER.
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto'
import { bits, element, integer, oid, sequence } from '../../base/net/der.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'

export interface SelfSignedOptions {
  /** Milliseconds since 1970. */
  readonly validFrom: number
  readonly validTo: number
  /** 16 random bytes in hex. Certificates of one issuer need different ones. */
  readonly serial: string
}

interface Profile {
  /** The OID and the value of each part. */
  readonly subject: readonly (readonly [string, string])[]
  readonly host: string
  readonly addresses: readonly (readonly number[])[]
  /** The OIDs of the extended key usages. */
  readonly purposes: readonly string[]
}

const [serverAuth, clientAuth] = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2']

const profiles = {
  listener: {
    // The subject is that of Kong 0.8 (kong/cli/utils/ssl.lua), in its order, except for the organization.
    subject: [
      ['2.5.4.6', 'US'],
      ['2.5.4.8', 'California'],
      ['2.5.4.7', 'San Francisco'],
      ['2.5.4.10', 'Troop'],
      ['2.5.4.11', 'IT Department'],
      ['2.5.4.3', 'localhost'],
    ],
    host: 'localhost',
    addresses: [
      [127, 0, 0, 1],
      [...Array(15).fill(0), 1],
    ],
    purposes: [serverAuth],
  },
  link: {
    subject: [['2.5.4.3', 'kong_clustering']],
    host: 'kong_clustering',
    addresses: [],
    purposes: [serverAuth, clientAuth],
  },
} satisfies Record<string, Profile>

/**
 * Returns a certificate with a new P-256 key.
 * @param use  a listener on localhost, or both ends of a link between a control plane and a data plane
 */
export function makeSelfSigned(options: SelfSignedOptions, use: keyof typeof profiles = 'listener'): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const certificate = certificateOf(options, profiles[use], publicKey, privateKey)
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${lines(certificate)}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

function certificateOf(
  { validFrom, validTo, serial }: SelfSignedOptions,
  profile: Profile,
  publicKey: KeyObject,
  privateKey: KeyObject,
): Buffer {
  const ecdsaWithSha256 = sequence(oid('1.2.840.10045.4.3.2'))
  const body = sequence(
    element(0xa0, integer(Buffer.of(2))),
    // The first byte keeps the number positive.
    integer(Buffer.from(`01${serial}`, 'hex')),
    ecdsaWithSha256,
    name(profile),
    sequence(time(validFrom), time(validTo)),
    name(profile),
    publicKey.export({ type: 'spki', format: 'der' }),
    element(0xa3, sequence(...extensions(profile))),
  )
  return sequence(body, ecdsaWithSha256, bits(sign('sha256', body, privateKey)))
}

/** The certificate is not a CA, so trusting it does not mean trusting others that its key has signed. */
function extensions({ host, addresses, purposes }: Profile): Buffer[] {
  const names = sequence(
    element(0x82, Buffer.from(host)),
    ...addresses.map((bytes) => element(0x87, Buffer.from(bytes))),
  )
  const critical = element(0x01, Buffer.of(0xff))
  return [
    sequence(oid('2.5.29.19'), critical, element(0x04, sequence())),
    sequence(oid('2.5.29.17'), element(0x04, names)),
    sequence(oid('2.5.29.37'), element(0x04, sequence(...purposes.map(oid)))),
  ]
}

function name({ subject }: Profile): Buffer {
  // The country is a PrintableString, other fields are UTF-8.
  const text = (type: string, value: string) => element(type === '2.5.4.6' ? 0x13 : 0x0c, Buffer.from(value))
  return sequence(...subject.map(([type, value]) => element(0x31, sequence(oid(type), text(type, value)))))
}

/** Two-digit years up to 2049, then four digits (RFC 5280, 4.1.2.5). */
function time(ms: number): Buffer {
  const digits = `${new Date(ms).toISOString().replaceAll(/[-:T]|\..*/g, '')}Z`
  return digits < '2050' ? element(0x17, Buffer.from(digits.slice(2))) : element(0x18, Buffer.from(digits))
}

function lines(der: Buffer): string {
  return (der.toString('base64').match(/.{1,64}/g) as string[]).join('\n')
}
