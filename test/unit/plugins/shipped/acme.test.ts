import { createPrivateKey, X509Certificate } from 'node:crypto'
import { expect } from 'chai'
import type { JsonObject, Row } from '../../../../src/base/json.ts'
import { gatewayTables } from '../../../../src/model/stored.ts'
import type { AdminHost } from '../../../../src/plugins/api/admin.ts'
import type { JobFailure, JobRows, JobTools } from '../../../../src/plugins/api/job.ts'
import type { HttpCall } from '../../../../src/plugins/kit/http/http-client.ts'
import { acme } from '../../../../src/plugins/shipped/acme/acme.ts'
import type { AcmeConfig } from '../../../../src/plugins/shipped/acme/acme-fields.ts'
import { CertificateRenewer } from '../../../../src/plugins/shipped/acme/certificate-renewer.ts'
import { IssuerRefusal } from '../../../../src/plugins/shipped/acme/errors.ts'
import { wantedNames } from '../../../../src/plugins/shipped/acme/host-names.ts'
import { Issuer } from '../../../../src/plugins/shipped/acme/issuer.ts'
import { basisOf } from '../../../../src/plugins/shipped/acme/order-lease.ts'
import {
  backoffMs,
  certificateId,
  dayMs,
  nextCheckMs,
  renewalTimeMs,
} from '../../../../src/plugins/shipped/acme/schedule.ts'
import { generateKey } from '../../../../src/plugins/shipped/acme/signing.ts'
import { storeCertificate } from '../../../../src/plugins/shipped/acme/stored-certificates.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { certificate } from '../../../support/network/certificate.ts'
import { pluginWarnings } from '../../../support/plugins/plugin-warnings.ts'

const minuteMs = 60_000
const lasting = (days: number) => ({ fromMs: 0, toMs: days * dayMs, serial: '01' })

describe('the schedule of acme', () => {
  it('without renewal advice, renews when a third of the lifetime is left, at the threshold, or after half of a short lifetime', () => {
    const days = [90, 30, 20, 6].map((life) => renewalTimeMs(lasting(life), 14) / dayMs)
    expect(days).to.deep.equal([60, 16, 10, 3])
  })

  it("renews within the issuer's window, but before the last sixth of the lifetime", () => {
    const timeFor = (from: number, to: number) =>
      renewalTimeMs(lasting(90), 14, { fromMs: from * dayMs, toMs: to * dayMs, recheckAfterMs: 0 }) / dayMs
    expect(timeFor(10, 12)).to.be.within(10, 12)
    expect(timeFor(100, 101)).to.equal(75)
  })

  it('requests renewal advice again at the time that the issuer gives, between a minute and a day', () => {
    const next = (recheckAfterMs: number) =>
      nextCheckMs(0, 60 * dayMs, { fromMs: 0, toMs: 0, recheckAfterMs })
    expect([1, 90 * minuteMs, 9 * dayMs].map(next)).to.deep.equal([minuteMs, 90 * minuteMs, dayMs])
  })

  it('doubles the retry delay up to six hours, never fails six times in an hour, and obeys Retry-After', () => {
    const waits = (first: number) =>
      [1, 2, 3, 4, 5, 2000].map((count) => backoffMs(count, first, 0) / minuteMs)
    expect(waits(5)).to.deep.equal([5, 10, 20, 40, 80, 360])
    expect(waits(0)).to.deep.equal([2, 4, 8, 16, 32, 360])
    expect(backoffMs(1, 5, dayMs)).to.equal(dayMs)
  })

  it("identifies a certificate by its authority's key and its serial number", () => {
    const parts = certificateId(new X509Certificate(certificate))?.split('.') ?? []
    expect(parts.map((part) => Buffer.from(part, 'base64url').toString('hex'))).to.deep.equal([
      '3a29a3ae5aece9d3f8a22833dcd54c3b0acb9e83',
      '03d9f2885fe3b2557d1d4c75b50efc1c91ff51f1',
    ])
  })
})

describe('the domain names that acme orders certificates for', () => {
  const routes = () => [
    { hosts: ['A.apps.test:8443', '*.apps.test', 'xapps.test', 'localhost', '10.0.0.1', 'a.wild.test'] },
    { hosts: ['mine.test'] },
    { snis: ['own.apps.test', 'b.apps.test'] },
    { snis: ['through.apps.test'], protocols: ['tls_passthrough'] },
  ]
  const sources = {
    routes,
    known: ['old.apps.test'],
    own: new Set(['own.apps.test', '*.wild.test', 'mine.*']),
  }

  it('are the listed ones, and those of routes and certificates that a wildcard covers', () => {
    const names = wantedNames({ domains: ['Shop.test', '*.apps.test'] }, sources)
    expect([...names]).to.have.members(['shop.test', 'a.apps.test', 'b.apps.test', 'old.apps.test'])
  })

  it("never include addresses, wildcards or the names of the operator's certificates", () => {
    const names = wantedNames({ allow_any_domain: true }, sources)
    expect([...names]).to.have.members(['a.apps.test', 'xapps.test', 'b.apps.test', 'old.apps.test'])
  })
})

describe('the renewal job of acme', () => {
  const plugin = { config: { domains: ['a.test'], api_uri: 'http://127.0.0.1:1' } }

  /** Runs one round on a node whose clock is a year ahead, and returns the names that it tries to write. */
  async function takenWith(values: Row, served: readonly Row[] = [], others: object = {}): Promise<string[]> {
    const clock = new ManualClock()
    clock.advance(365 * dayMs)
    const order = { host: 'a.test', holder: null, error: null, basis: basisOf(plugin, null), ...values }
    const taken: string[] = []
    const stopping = new AbortController()
    clock.sleep = async () => stopping.abort()
    const tools = {
      plugin,
      config: plugin.config,
      signal: stopping.signal,
      watch() {},
      report() {},
      rows: () => served,
      datastoreTime: async () => dayMs,
      list: async () => [order],
      async transact(subject: string) {
        taken.push(subject)
        return {}
      },
    }
    await new CertificateRenewer(
      { clock } as unknown as AdminHost,
      { ...tools, ...others } as unknown as JobTools,
    ).run()
    return taken
  }

  it("uses the Postgres clock, whatever the node's clock shows", async () => {
    expect(await takenWith({ due_at: dayMs + 1, holder: 'other' })).to.deep.equal([])
    expect(await takenWith({ due_at: dayMs, holder: 'other' })).to.deep.equal(['a.test'])
  })

  it('reports a wildcard that leads to no order, and the write warns of it', async () => {
    const reportedFor = async (config: Row, routes: readonly Row[]) => {
      const reported: string[] = []
      const report = (failures: readonly JobFailure[]) =>
        reported.push(...failures.map(({ reason }) => reason))
      const rows = (table: unknown) => (table === gatewayTables.routes ? routes : [])
      await takenWith({ due_at: 2 * dayMs }, [], { config, report, rows })
      return reported.join()
    }
    const wild = { domains: ['*.Apps.test'] }
    expect(await reportedFor(wild, [{ hosts: ['*.apps.test'] }])).match(
      /^\*\.Apps\.test does not cover any .*POST \/acme/,
    )
    expect(await reportedFor({ allow_any_domain: true }, [{ paths: ['/'] }])).match(
      /^allow_any_domain does not cover any /,
    )
    expect(await reportedFor({ ...wild, allow_any_domain: true }, [{ hosts: ['a.apps.test'] }])).equal('')
    const warningsOf = (config: JsonObject) => pluginWarnings(acme, { tos_accepted: true, ...config }).join()
    for (const config of [wild, { domains: ['apps.test', '*.apps.test'] }, { allow_any_domain: true }])
      expect(warningsOf(config)).include('POST /acme')
    expect(warningsOf({ domains: ['a.test'] })).equal('')
  })

  it('acts on a renewal request that arrived during the last round', async () => {
    expect(await takenWith({ due_at: 2 * dayMs })).to.deep.equal([])
    expect(await takenWith({ due_at: 2 * dayMs, is_requested: true })).to.deep.equal(['a.test'])
  })

  it('forgets a name that was removed from the configuration, but not the issuer of its certificate', async () => {
    const gone = { host: 'gone.test', due_at: 0 }
    const served = [{ id: 'c', certificate: 'c', name: gone.host, tags: ['managed-by-acme'] }]
    expect(await takenWith(gone)).to.include(gone.host)
    expect(await takenWith(gone, served)).to.not.include(gone.host)
  })

  it('does not overwrite the certificate of another name that a server name leads to', async () => {
    const stored = { id: 'old', certificate: 'old', cert: certificate, tags: ['managed-by-acme'] }
    const writes: string[] = []
    const rows: Omit<JobRows, 'remove'> = {
      read: async () => stored,
      async insert({ name }) {
        writes.push(`insert ${name}`)
        return { id: 'new' }
      },
      async update({ name }, _where, revise) {
        writes.push(`update ${name} ${revise(stored).certificate}`)
        return stored
      },
    }
    await storeCertificate(rows as JobRows, 'alias.invalid', { certificate: '', key: '' }, 0)
    expect(writes).to.deep.equal(['insert gateway_certificates', 'update gateway_snis new'])
  })
})

describe('the client of acme', () => {
  type Reply = readonly [status: number, body: object, headers?: Record<string, string[]>]
  const origin = 'http://127.0.0.1:1'
  const urls = ['newNonce', 'newAccount', 'newOrder', 'renewalInfo'].map((name) => [
    name,
    `${origin}/${name}`,
  ])
  const refusal = (type: string) => ({ type: `urn:ietf:params:acme:error:${type}`, detail: 'no' })

  /** Returns a client that is signed in at an issuer in memory, and the payloads of its orders. */
  async function signedIn(...replies: Reply[]) {
    const payloads: object[] = []
    const send = async ({ url, body }: HttpCall) => {
      const isOrder = url.pathname === '/newOrder'
      if (isOrder)
        payloads.push(JSON.parse(Buffer.from(JSON.parse(String(body)).payload, 'base64url').toString()))
      const [status, json, more] = isOrder ? (replies.shift() as Reply) : [200, Object.fromEntries(urls)]
      const headers = { 'replay-nonce': ['n'], location: [`${origin}/1`], ...more }
      return { status, headers, body: Buffer.from(JSON.stringify(json)) }
    }
    const config = { api_uri: origin } as AcmeConfig
    const { signal } = new AbortController()
    const issuer = new Issuer({ config, client: { send }, clock: new ManualClock(), signal })
    await issuer.signIn(createPrivateKey(await generateKey()))
    return { issuer, payloads }
  }

  it('retries a request after a bad nonce, and repeats an order without "replaces" if the certificate is already replaced', async () => {
    const { issuer, payloads } = await signedIn(
      [400, refusal('badNonce')],
      [409, refusal('alreadyReplaced')],
      [201, {}],
    )
    expect(await issuer.order('a.test', 'id')).to.equal(`${origin}/1`)
    expect(payloads.map((payload) => 'replaces' in payload)).to.deep.equal([true, true, false])
  })

  it('does not order again at once if the issuer asks for a pause', async () => {
    const { issuer, payloads } = await signedIn([503, {}, { 'retry-after': ['60'] }], [201, {}])
    expect(await issuer.order('a.test', 'id').catch((error) => error)).to.include({ retryAfterMs: 60_000 })
    expect(payloads).to.have.length(1)
  })

  it("stops at a rate limit, and reports the issuer's wait time", async () => {
    const { issuer } = await signedIn([429, refusal('rateLimited'), { 'retry-after': ['7200'] }])
    const error = await issuer.order('a.test', 'id').catch((error) => error)
    expect(error).to.be.instanceOf(IssuerRefusal).and.include({ retryAfterMs: 7_200_000, isPassing: true })
  })
})
