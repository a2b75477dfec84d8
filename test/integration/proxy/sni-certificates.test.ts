// Certificates of the TLS listener as files: the configured ones, and those that the node generates.

import { generateKeyPairSync, X509Certificate } from 'node:crypto'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { LogFields } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { certificateErrors, certificateWarnings } from '../../../src/node/host/certificate-checks.ts'
import {
  loadConfiguredPair,
  loadPair,
  loadSelfSignedPair,
  readAuthorities,
} from '../../../src/node/host/certificates.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { loadConfig } from '../../../src/settings/config.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'
import { certificate, certificateKey } from '../../support/network/certificate.ts'
import { collect } from '../../support/proxy/gateway.ts'

const dayMs = 24 * 60 * 60 * 1000

describe('certificates of the TLS listener', () => {
  let dir: string
  let lines: { sentence: string; fields: LogFields }[]
  let clock: ManualClock

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-certificates-'))
    lines = []
    clock = new ManualClock()
    clock.advance(Date.UTC(2027, 0, 1))
  })
  afterEach(() => rm(dir, { recursive: true }))

  const surroundings = () => ({ clock, random: systemRandom, logger: collect(lines) })

  async function file(name: string, text: string): Promise<string> {
    await writeFile(join(dir, name), text)
    return join(dir, name)
  }

  const loadFiles = (certificatePath: string, keyPath: string) =>
    loadConfiguredPair({
      certificate: { setting: 'ssl_cert_path', path: certificatePath },
      key: { setting: 'ssl_key_path', path: keyPath },
    })

  describe('certificates that are given inline in the settings', () => {
    const configOf = async (env: Record<string, string>) =>
      (await loadConfig({ path: await file('troop.yml', ''), env })).config

    it('are served, also together with a file', async () => {
      const config = await configOf({
        TROOP_SSL_CERT_PATH: await file('c.pem', certificate),
        TROOP_SSL_KEY_TEXT: certificateKey,
      })
      const pair = await loadPair('ssl', config, workingDirAt(dir), surroundings())
      expect(pair).to.deep.equal({ certificate, key: certificateKey })
    })

    it('are rejected with an error that contains no part of the key', async () => {
      const config = await configOf({ TROOP_SSL_CERT_TEXT: certificate, TROOP_SSL_KEY_TEXT: 'hunter2' })
      const error = await loadPair('ssl', config, workingDirAt(dir), surroundings()).catch((error) => error)
      expect(error.message).to.equal('ssl_key_text: <text> contains no PEM private key')
      expect(JSON.stringify(error)).not.to.include('hunter2')
    })

    it('are rejected if a path is also set for the same part', async () => {
      const env = { TROOP_SSL_CERT_TEXT: certificate, TROOP_SSL_KEY_TEXT: certificateKey }
      const error = await configOf({ ...env, TROOP_SSL_CERT_PATH: await file('c.pem', certificate) }).catch(
        (error) => error,
      )
      expect(error.faults[0]).to.include({ property: 'ssl_cert_path', reason: 'ssl_cert_text is also set' })
    })
  })

  describe('configured certificate files', () => {
    it('reads configured certificate files unchanged', async () => {
      const pair = await loadFiles(await file('c.pem', certificate), await file('k.pem', certificateKey))
      expect(pair).to.deep.equal({ certificate, key: certificateKey })
      expect(lines).to.deep.equal([])
    })

    const passphrase = { cipher: 'aes-256-cbc', passphrase: 'x', type: 'pkcs8', format: 'pem' } as const
    const locked = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export(passphrase).toString()
    const other = makeSelfSigned({ validFrom: 0, validTo: 1, serial: '00' })
    const faults: Record<string, [certificate: string, key: string, message: RegExp]> = {
      'a malformed certificate': [
        'hello',
        certificateKey,
        /^ssl_cert_path: \S+c\.pem contains no PEM certificate$/,
      ],
      'a key in place of the certificate': [
        certificateKey,
        certificateKey,
        /^ssl_cert_path: \S+c\.pem contains no PEM certificate$/,
      ],
      'a malformed key': [certificate, certificate, /^ssl_key_path: \S+k\.pem contains no PEM private key$/],
      'the key of another certificate': [
        certificate,
        other.key,
        /^ssl_key_path: \S+k\.pem is not the key of the certificate in \S+c\.pem$/,
      ],
      'a key that needs a passphrase': [
        certificate,
        locked,
        /^ssl_key_path: \S+k\.pem is protected by a passphrase$/,
      ],
      'a chain with a malformed second certificate': [
        `${certificate}${certificate.replace('MIIB', 'MIIC')}`,
        certificateKey,
        /^ssl_cert_path: \S+c\.pem is rejected by TLS$/,
      ],
    }
    for (const [what, [certificate, key, message]] of Object.entries(faults)) {
      it(`rejects ${what} with setting, file and reason`, async () => {
        const refused = loadFiles(await file('c.pem', certificate), await file('k.pem', key))
        const error = await refused.catch((thrown) => thrown)
        expect(error).to.include({ code: 'certificate-unusable' })
        expect(error.message).to.match(message)
      })
    }

    it("rejects a certificate file that it can't read", async () => {
      const refused = loadFiles(join(dir, 'c.pem'), join(dir, 'k.pem'))
      const error = await refused.catch((thrown) => thrown)
      expect(error.message).to.equal(`ssl_cert_path: ${dir}/c.pem cannot be read`)
    })

    it('presents an expired certificate, with a warning', async () => {
      const { certificate, key } = makeSelfSigned({ validFrom: 0, validTo: clock.now() - 1000, serial: '00' })
      const path = await file('c.pem', certificate)
      const env = { TROOP_SSL_CERT_PATH: path, TROOP_SSL_KEY_PATH: await file('k.pem', key) }
      expect(await loadFiles(path, env.TROOP_SSL_KEY_PATH)).to.deep.equal({
        certificate,
        key,
      })
      const { config } = await loadConfig({ path: await file('troop.yml', ''), env })
      const [warning] = await certificateWarnings(config, clock.now())
      expect(warning).to.include({
        property: 'ssl_cert_path',
        reason: 'the certificate expired at 2026-12-31T23:59:59Z',
      })
    })
  })

  describe('self-signed certificates', () => {
    const own = () => loadSelfSignedPair(workingDirAt(dir), surroundings())

    it('generates a certificate once, with a private key that only the owner can read', async () => {
      const made = await own()
      expect(await own()).to.deep.equal(made)
      expect(await readFile(join(dir, 'ssl', 'troop-default.crt'), 'utf8')).to.equal(made.certificate)
      const { mode } = await stat(join(dir, 'ssl', 'troop-default.key'))
      expect(mode & 0o777).to.equal(0o600)
      const { validFromDate, validToDate } = new X509Certificate(made.certificate)
      expect(
        [validFromDate, validToDate].map((date) => (date.getTime() - clock.now()) / dayMs),
      ).to.deep.equal([-1, 3650])
      expect(lines.map(({ sentence }) => sentence)).to.deep.equal(['certificate created'])
    })

    it('generates a certificate again if a file is missing or it expires soon', async () => {
      const first = await own()
      await rm(join(dir, 'ssl', 'troop-default.key'))
      const second = await own()
      expect(second.certificate).not.to.equal(first.certificate)
      clock.advance(3621 * dayMs)
      const third = await own()
      expect(third.certificate).not.to.equal(second.certificate)
      expect(new X509Certificate(third.certificate).validFromDate.getTime()).to.equal(clock.now() - dayMs)
    })

    it('rejects corrupt files of the generated certificate, with the fix', async () => {
      await own()
      await writeFile(join(dir, 'ssl', 'troop-default.crt'), 'hello')
      const error = await own().catch((thrown) => thrown)
      expect(error).to.include({
        code: 'certificate-unusable',
        hint: 'remove it, and the node will generate a new pair',
      })
      expect(error.message).to.equal(`working_dir: ${dir}/ssl/troop-default.crt contains no PEM certificate`)
    })
  })

  it('reports all errors of certificate files at once', async () => {
    const [cert, key, other] = [
      await file('c.pem', certificate),
      await file('k.pem', certificateKey),
      await file('o.pem', makeSelfSigned({ validFrom: 0, validTo: 1, serial: '00' }).key),
    ]
    const settings = (keyPath: string, caPath: string) => ({
      TROOP_SSL_CERT_PATH: cert,
      TROOP_SSL_KEY_PATH: key,
      TROOP_ADMIN_API_SSL_CERT_PATH: cert,
      TROOP_ADMIN_API_SSL_KEY_PATH: keyPath,
      TROOP_PROXY_UPSTREAM_CERTIFICATE_AUTHORITY: caPath,
    })
    const faults = async (env: Record<string, string>) =>
      certificateErrors((await loadConfig({ path: await file('troop.yml', ''), env })).config)
    expect(await faults(settings(key, cert))).to.deep.equal([])
    expect(await faults(settings(other, key))).to.deep.equal([
      { property: 'admin_api_ssl_key_path', reason: `${other} is not the key of the certificate in ${cert}` },
      {
        property: 'proxy.upstream_certificate_authority',
        reason: `${key} contains no PEM certificate`,
      },
    ])
  })

  it('reports the setting of a malformed CA file', async () => {
    const setting = 'proxy.upstream_certificate_authority'
    expect(await readAuthorities({ setting, path: await file('ca.pem', certificate) })).to.equal(certificate)
    const path = await file('not.pem', 'hello')
    const error = await readAuthorities({ setting, path }).catch((thrown) => thrown)
    expect(error.message).to.equal(`${setting}: ${path} contains no PEM certificate`)
  })
})
