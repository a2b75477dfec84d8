// Reads the name and the expiry in a certificate. Browsers offer no parser for X.509.

interface DerValue {
  readonly tag: number
  readonly content: Uint8Array
}

/** The object identifiers of the common name and of the organization, in the order of preference. */
const namingAttributes = ['85,4,3', '85,4,10']

const versionTag = 0xa0
const utcTimeTag = 0x17
const bmpStringTag = 0x1e

/** Returns undefined if the text is not a certificate, or its subject has no name. */
export function subjectNameOf(pem: string): string | undefined {
  const attributes = parseDer(fieldsOf(pem).subject?.content)
    .flatMap(({ content }) => parseDer(content))
    .map(({ content }) => parseDer(content))
  const [name] = namingAttributes.flatMap(
    (wanted) => attributes.find(([type]) => type?.content.join() === wanted)?.[1] ?? [],
  )
  return name && new TextDecoder(name.tag === bmpStringTag ? 'utf-16be' : 'utf-8').decode(name.content)
}

/**
 * Returns milliseconds since 1970, or undefined if the text is not a certificate, such as a vault reference.
 */
export function expiryTimeOf(pem: string): number | undefined {
  const [_notBefore, notAfter] = parseDer(fieldsOf(pem).validity?.content)
  if (!notAfter) return undefined
  const text = new TextDecoder().decode(notAfter.content)
  // A year of two digits is between 1950 and 2049.
  const century = notAfter.tag === utcTimeTag ? (text < '50' ? '20' : '19') : ''
  const time = Date.parse(`${century}${text}`.replace(/^(.{4})(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:'))
  return Number.isNaN(time) ? undefined : time
}

/** In a chain, only the first certificate counts. @see RFC 5280, section 4.1 */
function fieldsOf(pem: string): Readonly<Record<'validity' | 'subject', DerValue | undefined>> {
  const [certificate] = parseDer(bytesOf(pem))
  const [signed] = parseDer(certificate?.content)
  const [_serial, _algorithm, _issuer, validity, subject] = parseDer(signed?.content).filter(
    ({ tag }) => tag !== versionTag,
  )
  return { validity, subject }
}

function bytesOf(pem: string): Uint8Array | undefined {
  try {
    return Uint8Array.from(atob(/BEGIN CERTIFICATE-+([^-]*)/.exec(pem)?.[1] ?? ''), (char) =>
      char.charCodeAt(0),
    )
  } catch {
    return undefined
  }
}

function parseDer(bytes: Uint8Array = new Uint8Array()): readonly DerValue[] {
  const values: DerValue[] = []
  for (let rest = bytes; rest.length > 1; ) {
    const [tag = 0, first = 0] = rest
    // In DER's long form (128 and above), the first byte gives the number of length bytes.
    const start = 2 + Math.max(0, first - 128)
    const length = first < 128 ? first : rest.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0)
    values.push({ tag, content: rest.subarray(start, start + length) })
    rest = rest.subarray(start + length)
  }
  return values
}
