import { createPrivateKey, X509Certificate } from 'node:crypto'
import { expect } from 'chai'
import type { HttpCall } from '../../../src/plugin-kit/http-client.ts'
import type { AcmeConfig } from '../../../src/plugins/acme/acme-fields.ts'
import { IssuerRefusal } from '../../../src/plugins/acme/errors.ts'
import { wantedNames } from '../../../src/plugins/acme/host-names.ts'
import { Issuer } from '../../../src/plugins/acme/issuer.ts'
import {
  backoffMs,
  certificateId,
  dayMs,
  nextLookMs,
  renewalTimeMs,
} from '../../../src/plugins/acme/schedule.ts'
import { makeKey } from '../../../src/plugins/acme/signing.ts'
import { certificate } from '../../support/certificate.ts'
import { ManualClock } from '../../support/manual-clock.ts'

const minuteMs = 60_000
const lasting = (days: number) => ({ fromMs: 0, toMs: days * dayMs, serial: '01' })

describe('the schedule of acme', () => {
  it('renews without advice when a third is left, by the threshold, or after half of a short life', () => {
    const days = [90, 30, 20, 6].map((life) => renewalTimeMs(lasting(life), 14) / dayMs)
    expect(days).to.deep.equal([60, 16, 10, 3])
  })

  it("renews within the issuer's window, but before the last sixth", () => {
    const timeFor = (from: number, to: number) =>
      renewalTimeMs(lasting(90), 14, { fromMs: from * dayMs, toMs: to * dayMs, askAgainMs: 0 }) / dayMs
    expect(timeFor(10, 12)).to.be.within(10, 12)
    expect(timeFor(100, 101)).to.equal(75)
  })

  it('asks for advice again when the issuer says, between a minute and a day', () => {
    const next = (askAgainMs: number) => nextLookMs(0, 60 * dayMs, { fromMs: 0, toMs: 0, askAgainMs })
    expect([1, 90 * minuteMs, 9 * dayMs].map(next)).to.deep.equal([minuteMs, 90 * minuteMs, dayMs])
  })

  it('doubles the wait up to six hours, never fails six times in an hour, and obeys Retry-After', () => {
    const waits = (first: number) =>
      [1, 2, 3, 4, 5, 2000].map((count) => backoffMs(count, first, 0) / minuteMs)
    expect(waits(5)).to.deep.equal([5, 10, 20, 40, 80, 360])
    expect(waits(0)).to.deep.equal([2, 4, 8, 16, 32, 360])
    expect(backoffMs(1, 5, dayMs)).to.equal(dayMs)
  })

  it("names a certificate by its authority's key and its serial number", () => {
    const parts = certificateId(new X509Certificate(certificate))?.split('.') ?? []
    expect(parts.map((part) => Buffer.from(part, 'base64url').toString('hex'))).to.deep.equal([
      '3a29a3ae5aece9d3f8a22833dcd54c3b0acb9e83',
      '03d9f2885fe3b2557d1d4c75b50efc1c91ff51f1',
    ])
  })
})

describe('the names of acme', () => {
  const routes = () => [
    { hosts: ['A.apps.test:8443', '*.apps.test', 'xapps.test', 'localhost', '10.0.0.1', 'a.wild.test'] },
    { snis: ['own.apps.test', 'b.apps.test'] },
    { snis: ['through.apps.test'], protocols: ['tls_passthrough'] },
  ]
  const sources = { routes, known: ['old.apps.test'], own: new Set(['own.apps.test', '*.wild.test']) }

  it('are the listed ones, and those of routes and certificates that a wildcard covers', () => {
    const names = wantedNames({ domains: ['Shop.test', '*.apps.test'] }, sources)
    expect([...names]).to.have.members(['shop.test', 'a.apps.test', 'b.apps.test', 'old.apps.test'])
  })

  it("never include addresses, wildcards or the names of the operator's certificates", () => {
    const names = wantedNames({ allow_any_domain: true }, sources)
    expect([...names]).to.have.members(['a.apps.test', 'xapps.test', 'b.apps.test', 'old.apps.test'])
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
    await issuer.signIn(createPrivateKey(await makeKey()))
    return { issuer, payloads }
  }

  it('repeats a request with a bad nonce, and orders without a certificate that is replaced already', async () => {
    const { issuer, payloads } = await signedIn(
      [400, refusal('badNonce')],
      [409, refusal('alreadyReplaced')],
      [201, {}],
    )
    expect(await issuer.order('a.test', 'id')).to.equal(`${origin}/1`)
    expect(payloads.map((payload) => 'replaces' in payload)).to.deep.equal([true, true, false])
  })

  it("stops at a limit, with the issuer's wait", async () => {
    const { issuer } = await signedIn([429, refusal('rateLimited'), { 'retry-after': ['7200'] }])
    const error = await issuer.order('a.test', 'id').catch((error) => error)
    expect(error).to.be.instanceOf(IssuerRefusal).and.include({ retryAfterMs: 7_200_000, isPassing: true })
  })
})
