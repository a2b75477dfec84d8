// Certificates of the TLS listeners: configured ones, or a self-signed one in the working directory.
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { access, mkdir, readFile, rename, writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { createSecureContext } from 'node:tls'
import { describeEnd, validityOf } from '../../base/net/certificate.ts'
import type { KeyPair } from '../../plugins/api/plugin.ts'
import type { Config } from '../../settings/config.ts'
import type { ConfigIssue } from '../../settings/errors.ts'
import {
  type CertificateOwner,
  certificateOwners,
  type PairPart,
  settingOf,
} from '../../settings/key-pairs.ts'
import type { SystemServices } from './datastore.ts'
import { CertificateUnusable, type NamedFile } from './errors.ts'
import { makeSelfSigned } from './self-signed.ts'
import type { WorkingDir } from './working-dir.ts'

interface PemFile extends NamedFile {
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
/** It is renewed at a start or reload when less time is left. */
const leftMs = 30 * dayMs

/**
 * The pair that the settings of `owner` name, else the node's own.
 * @throws {CertificateUnusable}
 */
export async function loadPair(
  owner: CertificateOwner,
  config: Config,
  dir: WorkingDir,
  services: SystemServices,
): Promise<KeyPair> {
  return (await loadNamedPair(owner, config)) ?? loadOwnPair(dir, services)
}

async function loadNamedPair(owner: CertificateOwner, config: Config): Promise<KeyPair | undefined> {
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
 * Additional authorities for upstreams; undefined if none are configured.
 * @throws {CertificateUnusable}
 */
export async function loadUpstreamAuthorities(config: Config): Promise<string | undefined> {
  const setting = 'proxy.upstream_certificate_authority'
  const path = config[setting]
  return path === undefined ? undefined : readAuthorities({ setting, path })
}

/**
 * Loads the self-signed pair for `localhost`, or creates it.
 * @throws {CertificateUnusable} if the files are invalid
 */
export async function loadOwnPair(dir: WorkingDir, services: SystemServices): Promise<KeyPair> {
  const hint = 'remove it: the node makes another pair'
  const files = {
    certificate: { setting: 'working_dir', path: dir.certificateFile, hint },
    key: { setting: 'working_dir', path: dir.keyFile, hint },
  }
  if ((await exists(files.certificate.path)) && (await exists(files.key.path))) {
    const { pair, expiresAt } = await readPair(files)
    if (expiresAt - services.clock.now() > leftMs) return pair
  }
  return makePair(files, services)
}

/** @throws {CertificateUnusable} */
export async function readAuthorities(file: NamedFile): Promise<string> {
  const text = await read(file)
  parseCertificate(file, text)
  return text
}

/** Faults of the certificate files that `config` names. */
export async function certificateFaults(config: Config): Promise<ConfigIssue[]> {
  const results = await Promise.allSettled([
    loadNamedPair('ssl', config),
    loadNamedPair('admin_api_ssl', config),
    loadUpstreamAuthorities(config),
  ])
  return results.flatMap((result) => (result.status === 'rejected' ? [toConfigIssue(result.reason)] : []))
}

/**
 * Warns of the certificates that `config` names and that have ended, or end soon. They are served all the
 * same.
 */
export async function certificateWarnings(config: Config, nowMs: number): Promise<ConfigIssue[]> {
  const warnings: ConfigIssue[] = []
  for (const owner of certificateOwners) {
    const pair = await loadNamedPair(owner, config)
    const validity = pair && validityOf(pair.certificate)
    const reason = validity && describeEnd(validity, nowMs)
    const property = settingOf(`${owner}_cert`, config)
    if (reason && property) warnings.push({ property, reason, remedy: 'renew it, then run troop reload' })
  }
  return warnings
}

function toConfigIssue(error: unknown): ConfigIssue {
  if (!(error instanceof CertificateUnusable)) throw error
  const { file, why, hint } = error
  return {
    property: file.setting,
    reason: `${file.path} ${why}`,
    ...(hint !== undefined && { remedy: hint }),
  }
}

async function makePair({ certificate, key }: PairFiles, { clock, random, logger }: SystemServices) {
  const now = clock.now()
  // Allows for clients whose clocks are slow.
  const pair = makeSelfSigned({ validFrom: now - dayMs, validTo: now + validMs, serial: random.hex(16) })
  const put = async (path: string, text: string, mode: number) => {
    const temporary = `${path}.${random.hex(4)}`
    await writeFile(temporary, text, { mode, flush: true })
    await rename(temporary, path)
  }
  await mkdir(dirname(certificate.path), { recursive: true })
  // Written first, so that a certificate always has its key.
  await put(key.path, pair.key, 0o600)
  await put(certificate.path, pair.certificate, 0o644)
  logger.scope('node').info('certificate created', { path: certificate.path })
  return pair
}

async function readPair(files: PairFiles): Promise<{ pair: KeyPair; expiresAt: number }> {
  const pair = { certificate: await read(files.certificate), key: await read(files.key) }
  const parsed = parseCertificate(files.certificate, pair.certificate)
  if (!parsed.checkPrivateKey(parseKey(files.key, pair.key))) {
    const why = `is not the key of the certificate in ${files.certificate.path}`
    throw new CertificateUnusable(files.key, why)
  }
  try {
    // Finds other faults, such as a key that is too short.
    createSecureContext({ cert: pair.certificate, key: pair.key })
  } catch (cause) {
    throw new CertificateUnusable(files.certificate, 'is refused by TLS', { cause })
  }
  return { pair, expiresAt: parsed.validToDate.getTime() }
}

async function read(file: PemFile): Promise<string> {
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
    throw new CertificateUnusable(file, 'holds no certificate in PEM', { cause })
  }
}

function parseKey(file: NamedFile, text: string): KeyObject {
  if (text.includes('ENCRYPTED')) {
    const hint = `openssl pkey -in ${file.path} -out <another file> writes it without`
    throw new CertificateUnusable(file, 'is protected by a passphrase', { hint })
  }
  try {
    return createPrivateKey(text)
  } catch (cause) {
    throw new CertificateUnusable(file, 'holds no private key in PEM', { cause })
  }
}

function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  )
}
