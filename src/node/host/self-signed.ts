// Creates a self-signed certificate, so that the TLS listener works without configuration. Node can only read
// certificates, so this encodes the necessary fields of RFC 5280 in DER.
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

/** As in Kong 0.8, in this order. */
const subject = [
  ['2.5.4.6', 'US'],
  ['2.5.4.8', 'California'],
  ['2.5.4.7', 'San Francisco'],
  ['2.5.4.10', 'Troop'],
  ['2.5.4.11', 'IT Department'],
  ['2.5.4.3', 'localhost'],
] as const

/** For localhost, with a new P-256 key. */
export function makeSelfSigned(options: SelfSignedOptions): KeyPair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const certificate = certificateOf(options, publicKey, privateKey)
  return {
    certificate: `-----BEGIN CERTIFICATE-----\n${lines(certificate)}\n-----END CERTIFICATE-----\n`,
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
  }
}

function certificateOf(
  { validFrom, validTo, serial }: SelfSignedOptions,
  publicKey: KeyObject,
  privateKey: KeyObject,
): Buffer {
  const ecdsaWithSha256 = sequence(oid('1.2.840.10045.4.3.2'))
  const body = sequence(
    element(0xa0, integer(Buffer.of(2))),
    // The first byte keeps the number positive.
    integer(Buffer.from(`01${serial}`, 'hex')),
    ecdsaWithSha256,
    name(),
    sequence(time(validFrom), time(validTo)),
    name(),
    publicKey.export({ type: 'spki', format: 'der' }),
    element(0xa3, sequence(...extensions())),
  )
  return sequence(body, ecdsaWithSha256, bits(sign('sha256', body, privateKey)))
}

/** Valid for servers only, so that trusting it does not mean trusting certificates signed with its key. */
function extensions(): Buffer[] {
  const names = sequence(
    element(0x82, Buffer.from('localhost')),
    element(0x87, Buffer.of(127, 0, 0, 1)),
    element(0x87, Buffer.concat([Buffer.alloc(15), Buffer.of(1)])),
  )
  const critical = element(0x01, Buffer.of(0xff))
  const serverAuth = sequence(oid('1.3.6.1.5.5.7.3.1'))
  return [
    sequence(oid('2.5.29.19'), critical, element(0x04, sequence())),
    sequence(oid('2.5.29.17'), element(0x04, names)),
    sequence(oid('2.5.29.37'), element(0x04, serverAuth)),
  ]
}

function name(): Buffer {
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
