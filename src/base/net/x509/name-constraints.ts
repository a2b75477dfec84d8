// Checks the names of a certificate against the name constraints of an authority above it (RFC 5280,
// 4.2.1.10).
import type { X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { type Element, hexOf, partAt, partsOf, readElement } from '../der.ts'
import { extensionOf, fieldsOf, nameTags, textTags } from './x509.ts'

/** A GeneralName. */
type Name = Pick<Element, 'tag' | 'content'>

const [permittedTag, excludedTag] = [0xa0, 0xa1]
const [addressTag, directoryTag] = [0x87, 0xa4]
const [commonName, emailAddress] = ['550403', '2a864886f70d010901']

/**
 * Limits the work, since an authority controls the number of both names and constraints. Go's verifier has
 * the same limit.
 */
const comparisonsMax = 250_000

class CannotCheck extends Error {}

/**
 * Also returns false if a constraint concerns a name that Troop cannot compare with it.
 * @param isClient  true for the client's own certificate
 */
export function meetsConstraints(
  certificate: X509Certificate,
  constraints: Element,
  isClient: boolean,
): boolean {
  try {
    const [permitted, excluded] = [basesOf(constraints, permittedTag), basesOf(constraints, excludedTag)]
    const names = namesOf(certificate, isClient)
    if (names.length * (permitted.length + excluded.length) > comparisonsMax) return false
    return names.every((name) => {
      const isSameForm = ({ tag }: Name) => tag === name.tag
      const permits = (base: Name) => isWithin(name, base) && !differsInMailbox(name, base)
      const isPermitted = !permitted.some(isSameForm) || permitted.filter(isSameForm).some(permits)
      return isPermitted && !excluded.filter(isSameForm).some((base) => isWithin(name, base))
    })
  } catch (error) {
    if (error instanceof CannotCheck) return false
    throw error
  }
}

function basesOf(constraints: Element, tag: number): Name[] {
  return partsOf(partsOf(constraints).find((part) => part.tag === tag)).map((subtree) => {
    const [base, distance] = partsOf(subtree)
    if (!base || distance) throw new CannotCheck()
    return base
  })
}

function namesOf(certificate: X509Certificate, isClient: boolean): Name[] {
  const { subject } = fieldsOf(certificate)
  const alternatives = partsOf(extensionOf(certificate, 'alternativeNames'))
  const textsOf = (type: string) =>
    partsOf(subject)
      .flatMap((part) => partsOf(part))
      .flatMap((attribute) => (hexOf(partAt(attribute, 0)) === type ? textOf(partAt(attribute, 1)) : []))
  return [
    ...(subject.content.length > 0 ? [{ tag: directoryTag, content: subject.bytes }] : []),
    ...textsOf(emailAddress).map((text) => ({ tag: nameTags.email, content: Buffer.from(text) })),
    ...alternatives,
    ...(isClient ? impliedNames(alternatives, textsOf(commonName)) : []),
  ]
}

/**
 * Troop finds a consumer by a name's string value, regardless of its form (DNS, email or URI). So each value
 * is also checked in the form that it looks like. Otherwise an authority that is limited to some hosts could
 * put any other host in a URI name.
 */
function impliedNames(alternatives: readonly Name[], commonNames: readonly string[]): Name[] {
  const texts = alternatives.filter(({ tag }) => textTags.includes(tag)).map(({ content }) => String(content))
  const forms = new Set(alternatives.map(({ tag }) => tag))
  // As in OpenSSL, an alternative name of the same form overrides the common name.
  return [
    ...texts.flatMap(classifyByAppearance),
    ...commonNames.flatMap(classifyByAppearance).filter(({ tag }) => !forms.has(tag)),
  ]
}

function classifyByAppearance(text: string): Name[] {
  const content = Buffer.from(text)
  if (/^[a-z][\w+.-]*:\S/i.test(text)) return [{ tag: nameTags.uri, content }]
  if (text.includes('@')) return [{ tag: nameTags.email, content }]
  return /^[\w*-]+\.[\w.-]+$/.test(text) ? [{ tag: nameTags.dns, content }] : []
}

function isWithin(name: Name, base: Name): boolean {
  if (name.tag === addressTag) return isInNetwork(name.content, base.content)
  if (name.tag === directoryTag) {
    const parts = directoryPartsOf(name)
    return directoryPartsOf(base).every((part, i) => part === parts[i])
  }
  const [text, constraint] = [
    name.content.toString('latin1').toLowerCase(),
    base.content.toString('latin1').toLowerCase(),
  ]
  if (name.tag === nameTags.dns) return isAtHost(text, constraint) || text.endsWith(`.${constraint}`)
  if (name.tag === nameTags.uri) return isAtHost(hostOf(text), constraint)
  if (name.tag !== nameTags.email) throw new CannotCheck()
  return isAtHost(/^[^@"]+@(.*)$/s.exec(text)?.[1], constraint) || text === constraint
}

/**
 * Case is significant before the `@` (RFC 5280, 7.5). An excluded address ignores case, since most mail
 * servers do.
 */
function differsInMailbox(name: Name, base: Name): boolean {
  const mailbox = base.content.subarray(0, base.content.indexOf('@') + 1)
  return name.tag === nameTags.email && !name.content.subarray(0, mailbox.length).equals(mailbox)
}

/**
 * Returns undefined for an IP address (RFC 5280, 4.2.1.10), and for a backslash, at which only some parsers
 * end the host.
 */
function hostOf(uri: string): string | undefined {
  const host = URL.parse(uri)?.hostname
  return host && !isIP(host) && !uri.includes('\\') ? host : undefined
}

/** A constraint with a leading dot matches its subdomains, and an empty constraint matches all hosts. */
function isAtHost(host: string | undefined, constraint: string): boolean {
  // A wildcard, a final dot or an escape could hide an excluded host.
  if (host === undefined || !/^[\w-]+(?:\.[\w-]+)*$/.test(host)) throw new CannotCheck()
  return constraint === '' || (constraint.startsWith('.') ? host.endsWith(constraint) : host === constraint)
}

/** @param network  an address, followed by its mask */
function isInNetwork(address: Buffer, network: Buffer): boolean {
  return (
    network.length === 2 * address.length &&
    address.every((byte, i) => ((byte ^ network.readUInt8(i)) & network.readUInt8(address.length + i)) === 0)
  )
}

/** Case, spaces and the string type are ignored when names are compared (RFC 5280, 7.1). */
function directoryPartsOf({ content }: Name): string[] {
  const attributeOf = (attribute: Element) => {
    const text = textOf(partAt(attribute, 1)).normalize('NFKC').toLowerCase()
    return `${hexOf(partAt(attribute, 0))}=${text.trim().replace(/\s+/g, ' ')}`
  }
  return partsOf(readElement(content)).map((part) => JSON.stringify(partsOf(part).map(attributeOf).sort()))
}

/** The encodings for the tags of UTF8String, PrintableString, TeletexString and IA5String. */
const encodings: Readonly<Record<number, BufferEncoding>> = {
  12: 'utf8',
  19: 'latin1',
  20: 'latin1',
  22: 'latin1',
}

function textOf({ tag, content }: Element): string {
  if (!encodings[tag]) throw new CannotCheck()
  return content.toString(encodings[tag])
}
