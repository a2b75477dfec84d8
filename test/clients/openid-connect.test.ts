// The manual's recipe for a sign-in, with Chromium, three nodes and the certified library oidc-provider.
import { readFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'chai'
import Provider from 'oidc-provider'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../src/base/json.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { Browser } from '../support/programs/browser.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { eventually } from '../support/wait.ts'

const realm = '/realms/company'
const secret = 'the-secret-from-keycloak'
const page = readFileSync(join(root, 'docs/reference/plugins/openid-connect.md'), 'utf8')
const [, recipe = ''] = /```yaml\n([^`]*)```/.exec(page) ?? []

describe('openid-connect with oidc-provider', () => {
  const resources = new CleanupStack()
  let browser: Browser
  let group: NodeGroup
  let nodes: readonly [NodeProcess, NodeProcess, NodeProcess]
  let provider: Provider
  let issuer: string
  /** The lifetime of the access token of a sign-in, in seconds. Refreshed ones last for an hour. */
  let firstLife: number
  let grants: string[]
  /** The cookie of the browser's session, which the provider sees since cookies ignore ports. */
  let cookie: string

  before(async function () {
    const chromium = requireProgram(this, 'chromium')
    group = await NodeGroup.make()
    resources.defer('nodes', () => group.remove())
    const first = await group.start({ workers: 1 })
    nodes = [first, ...(await Promise.all([group.start({ workers: 1 }), group.start({ workers: 1 })]))]
    const server = resources.use('provider', await new Upstream().start())
    issuer = server.url + realm
    provider = makeProvider()
    const serve = provider.callback()
    server.answer = (request, response) => {
      const originalUrl = String(request.url)
      if (originalUrl.startsWith('/interaction')) return void signInAsAnn(request, response)
      if (!originalUrl.startsWith(realm)) return void response.end(request.headers.cookie)
      void serve(Object.assign(request, { originalUrl, url: originalUrl.slice(realm.length) }), response)
    }
    const ports: Record<string, unknown> = {
      8009: group.upstream.port,
      8180: server.port,
      8000: new URL(first.proxy).port,
    }
    const patient = recipe.replace(/^( +)client_id:/m, '$1timeout: 60000\n$&')
    const text = `_format_version: "3.0"\n${patient.replace(/\b\d{4}\b/g, (port) => String(ports[port]))}`
    const { body } = await first.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] })
    expect(body.outcome, JSON.stringify(body)).equal('saved')
    for (const node of nodes)
      await eventually(async () =>
        expect((await fetch(`${node.proxy}/wiki`, { redirect: 'manual' })).status).equal(302),
      )
    browser = await Browser.start(chromium)
    resources.defer('browser', () => browser.stop())
  })
  after(() => resources.release())
  beforeEach(() => {
    firstLife = 3600
    grants = []
  })

  function makeProvider(): Provider {
    const made = new Provider(issuer, {
      clients: [
        {
          client_id: 'gateway',
          client_secret: secret,
          redirect_uris: [`${nodes[0].proxy}/wiki/callback`],
          grant_types: ['authorization_code', 'refresh_token', 'client_credentials'],
        },
      ],
      features: {
        devInteractions: { enabled: false },
        introspection: { enabled: true },
        clientCredentials: { enabled: true },
      },
      interactions: { url: () => '/interaction' },
      claims: { openid: ['sub', 'preferred_username', 'realm_access'] },
      findAccount: (_context, sub) => ({
        accountId: sub,
        claims: () => ({ sub, preferred_username: 'Ann', realm_access: { roles: ['staff'] } }),
      }),
      issueRefreshToken: () => true,
      rotateRefreshToken: true,
      ttl: { AccessToken: ({ oidc }) => (oidc.params?.grant_type === 'refresh_token' ? 3600 : firstLife) },
    })
    made.on('grant.success', ({ oidc }) => grants.push(String(oidc.params?.grant_type)))
    made.on('grant.error', (_context, error) => grants.push(error.message))
    return made
  }

  /** Stands in for the provider's own pages, which load fonts from the internet. */
  async function signInAsAnn(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const grant = new provider.Grant({ accountId: 'ann', clientId: 'gateway' })
    grant.addOIDCScope('openid')
    const result = { login: { accountId: 'ann' }, consent: { grantId: await grant.save() } }
    await provider.interactionFinished(request, response, result)
  }

  async function textOf(url: string): Promise<string> {
    await browser.open(url)
    return browser.run(() => String(Reflect.get(globalThis, 'document').querySelector('pre').textContent))
  }

  async function signIn(path: string): Promise<JsonObject> {
    const seen = JSON.parse(await textOf(nodes[0].proxy + path))
    cookie = String(/\bsession=oidc\.\w+/.exec(await textOf(new URL(issuer).origin))?.[0])
    return seen
  }

  const callWithCookie = (node: NodeProcess) =>
    fetch(`${node.proxy}/wiki`, { headers: { cookie }, redirect: 'manual' })
  const statusesOnAll = () => Promise.all(nodes.map(async (node) => (await callWithCookie(node)).status))

  it('signs in through one node, continues through another, and is logged out on all at once', async () => {
    const seen = await signIn('/wiki/page?a=1')
    expect(seen.url).equal('/page?a=1')
    expect(seen.headers).include({ 'x-user': 'Ann' })
    expect(JSON.parse(await textOf(`${nodes[1].proxy}/wiki`)).headers).include({ 'x-user': 'Ann' })
    expect(await statusesOnAll()).deep.equal([200, 200, 200])
    await browser.run(async () => void (await fetch('/wiki/logout', { method: 'POST', redirect: 'manual' })))
    expect(await statusesOnAll()).deep.equal([302, 302, 302])
    expect(grants).deep.equal(['authorization_code'])
  })

  it('rotates the refresh token once under 20 parallel requests on three nodes', async () => {
    firstLife = 1
    await signIn('/wiki')
    // The token's lifetime is a lower bound: on a slow machine, the one refresh only happens earlier.
    await sleep(1000)
    group.upstream.seen.length = 0
    const answers = await Promise.all(
      Array.from({ length: 20 }, (_, i) => callWithCookie(nodes[i % 3] as NodeProcess)),
    )
    expect(answers.map(({ status }) => status)).deep.equal(Array(20).fill(200))
    expect(grants).deep.equal(['authorization_code', 'refresh_token'])
    const tokens = [...new Set(group.upstream.seen.map(({ headers }) => String(headers.authorization)))]
    expect(tokens).length(1)
    expect(await provider.AccessToken.find(String(tokens[0]?.slice('Bearer '.length)))).include({
      accountId: 'ann',
    })
  })

  it('introspects the opaque token of a program', async () => {
    const config = {
      issuer,
      client_id: ['gateway'],
      client_secret: [secret],
      auth_methods: ['introspection'],
      timeout: 60_000,
    }
    await nodes[0].askGateway('POST', '/services/wiki/routes', { name: 'api', paths: ['/api'] })
    await nodes[0].askGateway('POST', '/routes/api/plugins', { name: 'openid-connect', config })
    const response = await fetch(`${issuer}/token`, {
      method: 'POST',
      headers: { authorization: `Basic ${btoa(`gateway:${secret}`)}` },
      body: new URLSearchParams({ grant_type: 'client_credentials' }),
    })
    const { access_token } = (await response.json()) as JsonObject
    const statusFor = async (token: unknown) =>
      (await nodes[0].call('/api', { headers: { authorization: `Bearer ${token}` } })).status
    await eventually(async () => expect(await statusFor('other')).equal(401))
    expect(await statusFor(access_token)).equal(200)
  })
})
