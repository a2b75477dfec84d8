// Generates certificates, revocation lists and OCSP responses with openssl.
import { execFileSync } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export interface Issued {
  /** In PEM, followed by the intermediate certificates. */
  readonly cert: string
  readonly key: string
  /**
   * The path of the certificate's files without their extensions: `.pem` is the certificate alone, `.chain`
   * is `cert`, and `.key` is the key.
   */
  readonly path: string
  readonly isRoot: boolean
}

export interface IssueOptions {
  /** Default: the certificate signs itself. */
  readonly by?: Issued
  /** As `openssl req -addext` takes them. */
  readonly extensions?: readonly string[]
  /** Further arguments of `openssl req`. */
  readonly flags?: readonly string[]
  /** Default: a key of the curve P-256. */
  readonly rsaBits?: number
}

export const isAuthority = 'basicConstraints=critical,CA:TRUE'

export class OpensslIssuer {
  readonly #dir = mkdtempSync(join(tmpdir(), 'troop-issuing-'))
  #serial = 1000

  constructor() {
    const settings = '[req]\n[ca]\ndefault_ca=own\n[own]\ndatabase=index\ndefault_md=sha256\n'
    writeFileSync(join(this.#dir, 'settings'), settings)
  }

  stop(): void {
    rmSync(this.#dir, { recursive: true })
  }

  /**
   * The certificate is valid for 30 days.
   * @param subject  e.g. `/O=Shop/CN=alice`
   */
  issue(subject: string, { by, extensions = [], flags = [], rsaBits }: IssueOptions = {}): Issued {
    const serial = String(++this.#serial)
    const path = join(this.#dir, serial)
    this.#run(
      [
        'req',
        '-x509',
        '-config',
        'settings',
        '-nodes',
        '-days',
        '30',
        '-set_serial',
        serial,
        '-subj',
        subject,
      ],
      rsaBits ? ['-newkey', `rsa:${rsaBits}`] : ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256'],
      by ? ['-CA', `${by.path}.pem`, '-CAkey', `${by.path}.key`] : [],
      extensions.flatMap((extension) => ['-addext', extension]),
      ['-keyout', `${path}.key`, '-out', `${path}.pem`, ...flags],
    )
    const cert = readFileSync(`${path}.pem`, 'utf8') + (by && !by.isRoot ? by.cert : '')
    writeFileSync(`${path}.chain`, cert)
    return { cert, key: readFileSync(`${path}.key`, 'utf8'), path, isRoot: !by }
  }

  authority(name: string, order: IssueOptions = {}): Issued {
    return this.issue(`/CN=${name}`, { extensions: [isAuthority], ...order })
  }

  /** Returns a certificate that has expired a day ago, or one of version 1, which has no extensions. */
  unusual(kind: 'expired' | 'version 1', subject: string, by?: Issued): Issued {
    const { path, key } = this.issue(subject, { extensions: [isAuthority] })
    const request = this.#run(['req', '-config', 'settings', '-new', '-subj', subject, '-key', `${path}.key`])
    writeFileSync(`${path}.request`, request)
    this.#run(
      [
        'x509',
        '-req',
        '-in',
        `${path}.request`,
        '-days',
        kind === 'expired' ? '-1' : '30',
        '-out',
        `${path}.pem`,
      ],
      by ? ['-CA', `${by.path}.pem`, '-CAkey', `${by.path}.key`] : ['-key', `${path}.key`],
    )
    const cert = readFileSync(`${path}.pem`, 'utf8')
    writeFileSync(`${path}.chain`, cert)
    return { cert, key, path, isRoot: !by }
  }

  /** Returns a revocation list in PEM that is valid for a day. */
  list(by: Issued, revoked: readonly Issued[]): Buffer {
    this.#writeIndex([], revoked)
    const signer = ['-cert', `${by.path}.pem`, '-keyfile', `${by.path}.key`]
    return this.#run(['ca', '-config', 'settings', '-gencrl', '-crldays', '1'], signer)
  }

  /** Returns an OCSP response that is valid for a day. */
  respond(
    request: Buffer,
    {
      by,
      signer = by,
      good = [],
      revoked = [],
    }: { by: Issued; signer?: Issued; good?: readonly Issued[]; revoked?: readonly Issued[] },
  ): Buffer {
    this.#writeIndex(good, revoked)
    writeFileSync(join(this.#dir, 'request'), request)
    this.#run(
      ['ocsp', '-index', 'index', '-CA', `${by.path}.pem`, '-ndays', '1', '-reqin', 'request'],
      ['-rsigner', `${signer.path}.pem`, '-rkey', `${signer.path}.key`, '-respout', 'response'],
    )
    return readFileSync(join(this.#dir, 'response'))
  }

  #writeIndex(good: readonly Issued[], revoked: readonly Issued[]): void {
    const lines = [...good, ...revoked].map((one) => {
      const { serialNumber } = new X509Certificate(one.cert)
      const [state, since] = revoked.includes(one) ? ['R', '200101000000Z'] : ['V', '']
      return `${[state, '491231000000Z', since, serialNumber, 'unknown', `/CN=${serialNumber}`].join('\t')}\n`
    })
    writeFileSync(join(this.#dir, 'index'), lines.join(''))
  }

  #run(...args: readonly (readonly string[])[]): Buffer {
    return execFileSync('openssl', args.flat(), { cwd: this.#dir, stdio: 'pipe' })
  }
}
