// Certificates of the TLS listeners: configured ones, or a self-signed one in the working directory.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { access, mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { createSecureContext } from 'node:tls'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { ClientVerificationOptions } from '../../proxy/client-verification.ts'
import type { Config } from '../../settings/config.ts'
import { type CertificateOwner, type PairPart, settingOf } from '../../settings/key-pairs.ts'
import type { SystemServices } from './datastore.ts'
import { CertificateUnusable, type NamedFile } from './errors.ts'
import { makeSelfSigned } from './self-signed.ts'
import type { WorkingDir } from './working-dir.ts'

export interface PemFile extends NamedFile {
  /** The content, if a setting has it in place of a path. */
  readonly text?: string | undefined
}

interface PairFiles {
  readonly certificate: PemFile
  readonly key: PemFile
}

const dayMs = 24 * 60 * 60 * 1000
/** Validity of the self-signed certificate. */
const validMs = 3650 * dayMs
/** The self-signed certificate is renewed at startup or reload when less time than this is left. */
const renewBeforeExpiryMs = 30 * dayMs

/**
 * Loads the certificate and key configured for `owner`, or else the node's self-signed pair.
 * @throws {CertificateUnusable}
 */
export async function loadPair(
  owner: CertificateOwner,
  config: Config,
  dir: WorkingDir,
  services: SystemServices,
): Promise<KeyPair> {
  return (await loadPairFromSettings(owner, config)) ?? loadSelfSignedPair(dir, services)
}

/** @throws {CertificateUnusable} */
export async function loadPairFromSettings(
  owner: CertificateOwner,
  config: Config,
): Promise<KeyPair | undefined> {
  const [certificate, key] = [fileOf(`${owner}_cert`, config), fileOf(`${owner}_key`, config)]
  return certificate && key && loadConfiguredPair({ certificate, key })
}

function fileOf(part: PairPart, config: Config): PemFile | undefined {
  const setting = settingOf(part, config)
  return setting && { setting, path: config[`${part}_path`] ?? '<text>', text: config[`${part}_text`] }
}

/** @throws {CertificateUnusable} if the files are unreadable or don't match */
export async function loadConfiguredPair(files: PairFiles): Promise<KeyPair> {
  return (await readPair(files)).pair
}

/**
 * Additional certificate authorities for upstreams; undefined if none are configured.
 * @throws {CertificateUnusable}
 */
export async function loadUpstreamAuthorities(config: Config): Promise<string | undefined> {
  const setting = 'proxy.upstream_certificate_authority'
  const path = config[setting]
  return path === undefined ? undefined : readAuthorities({ setting, path })
}

/**
 * Returns undefined if `ssl_verify_client` is off.
 * @throws {CertificateUnusable} unless every certificate in the file can be read
 */
export async function loadClientVerification(config: Config): Promise<ClientVerificationOptions | undefined> {
  const { ssl_verify_client: mode, ssl_client_certificate: path, ssl_verify_depth: intermediatesMax } = config
  if (mode === 'off') return undefined
  if (path === undefined) return { mode, authorities: [], intermediatesMax }
  const file = { setting: 'ssl_client_certificate', path }
  const blocks = (await readPem(file))
    .split(/(?=-----BEGIN )/)
    .filter((one) => one.includes('CERTIFICATE-----'))
  // A trusted certificate in OpenSSL's format can be marked as rejected, which Troop would not see.
  if (blocks.length === 0 || blocks.some((one) => !one.startsWith('-----BEGIN CERTIFICATE-----')))
    throw new CertificateUnusable(file, 'must be a UTF-8 file of blocks with BEGIN CERTIFICATE')
  return { mode, authorities: blocks.map((one) => String(parseCertificate(file, one))), intermediatesMax }
}

/**
 * Loads the self-signed pair for `localhost`, or creates it.
 * @throws {CertificateUnusable} if the files are invalid
 */
export async function loadSelfSignedPair(dir: WorkingDir, services: SystemServices): Promise<KeyPair> {
  const hint = 'remove it, and the node will generate a new pair'
  const files = {
    certificate: { setting: 'working_dir', path: dir.certificateFile, hint },
    key: { setting: 'working_dir', path: dir.keyFile, hint },
  }
  if ((await exists(files.certificate.path)) && (await exists(files.key.path))) {
    const { pair, expiresAt } = await readPair(files)
    if (expiresAt - services.clock.now() > renewBeforeExpiryMs) return pair
  }
  return createSelfSignedPair(files, services)
}

/** @throws {CertificateUnusable} */
export async function readAuthorities(file: NamedFile): Promise<string> {
  const text = await readPem(file)
  parseCertificate(file, text)
  return text
}

async function createSelfSignedPair(
  { certificate, key }: PairFiles,
  { clock, random, logger }: SystemServices,
) {
  const now = clock.now()
  // Allows for clients whose clocks are slow.
  const pair = makeSelfSigned({ validFrom: now - dayMs, validTo: now + validMs, serial: random.hex(16) })
  const writeAtomically = async (path: string, text: string, mode: number) => {
    const temporary = `${path}.${random.hex(4)}`
    await writeFile(temporary, text, { mode, flush: true })
    await rename(temporary, path)
  }
  await mkdir(dirname(certificate.path), { recursive: true })
  // Written first, so that a certificate always has its key.
  await writeAtomically(key.path, pair.key, 0o600)
  await writeAtomically(certificate.path, pair.certificate, 0o644)
  logger.scope('node').info('certificate created', { path: certificate.path })
  return pair
}

async function readPair(files: PairFiles): Promise<{ pair: KeyPair; expiresAt: number }> {
  const pair = { certificate: await readPem(files.certificate), key: await readPem(files.key) }
  const parsed = parseCertificate(files.certificate, pair.certificate)
  if (!parsed.checkPrivateKey(parseKey(files.key, pair.key))) {
    const why = `is not the key of the certificate in ${files.certificate.path}`
    throw new CertificateUnusable(files.key, why)
  }
  try {
    // Finds other errors, such as a key that is too short.
    createSecureContext({ cert: pair.certificate, key: pair.key })
  } catch (cause) {
    throw new CertificateUnusable(files.certificate, 'is rejected by TLS', { cause })
  }
  return { pair, expiresAt: parsed.validToDate.getTime() }
}

/** @throws {CertificateUnusable} */
export async function readPem(file: PemFile): Promise<string> {
  try {
    return file.text ?? (await readFile(file.path, 'utf8'))
  } catch (cause) {
    throw new CertificateUnusable(file, 'cannot be read', { cause })
  }
}

function parseCertificate(file: NamedFile, text: string): X509Certificate {
  try {
    return new X509Certificate(text)
  } catch (cause) {
    throw new CertificateUnusable(file, 'contains no PEM certificate', { cause })
  }
}

/** @throws {CertificateUnusable} */
export function parseKey(file: NamedFile, text: string): KeyObject {
  if (text.includes('ENCRYPTED')) {
    const hint = `openssl pkey -in ${file.path} -out <another file> removes the passphrase`
    throw new CertificateUnusable(file, 'is protected by a passphrase', { hint })
  }
  try {
    return createPrivateKey(text)
  } catch (cause) {
    throw new CertificateUnusable(file, 'contains no PEM private key', { cause })
  }
}

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}
