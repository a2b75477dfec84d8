// The recipe of docs/reference/admin-sign-in.md, through the Admin UI, on three nodes behind a balancer.
import { request } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { expect } from 'chai'
import { parse } from 'yaml'
import { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type NodeProcess, patientPostgres } from '../../support/node/node-process.ts'
import { untilAllNodesCounted } from '../../support/node/recovery.ts'
import type { User } from '../../support/programs/keycloak-realm.ts'
import { eventually } from '../../support/wait.ts'
import { ManualPage } from './manual-page.ts'
import type { Stage } from './stage.ts'

interface Button {
  readonly innerText: string
  click(): void
}

declare const document: { querySelectorAll(selector: string): Iterable<Button> }
declare const sessionStorage: Record<string, string>

const groupMapper = {
  name: 'groups',
  protocol: 'openid-connect',
  protocolMapper: 'oidc-group-membership-mapper',
  config: { 'claim.name': 'groups', 'full.path': 'true', 'id.token.claim': 'true' },
}

const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

export function adminSignInSuite(stageOf: () => Stage): void {
  describe('the sign-in to the Admin UI with its recipe', () => {
    const page = new ManualPage('admin-sign-in')
    const resources = new CleanupStack()
    let stage: Stage
    let nodes: [NodeProcess, NodeProcess, NodeProcess]
    let toKeycloak: TcpProxy
    let toPostgres: TcpProxy
    let pageUrl: string
    let emergencyToken: string
    let platform: string
    /** The body of the page's last `POST /auth`. */
    let returned: JsonObject

    before(async () => {
      stage = stageOf()
      const group = await NodeGroup.make()
      resources.defer('nodes', () => group.remove())
      const { host, port, user, password, database } = group.database
      toKeycloak = resources.use('issuer', await TcpProxy.to(host, Number(new URL(stage.realm.issuer).port)))
      toPostgres = resources.use('Postgres', await TcpProxy.to(host, port))
      group.upstream.answer = balance
      const localize = (text: string) =>
        stage.localize(text, { 8002: group.upstream.port, 8180: toKeycloak.port })
      pageUrl = localize(page.code('http://127.0.0.1:8002'))
      await stage.realm.putClient('troop-admin', { redirectUris: [pageUrl], protocolMappers: [groupMapper] })
      platform = await stage.realm.ask('POST', '/groups', { name: 'platform' })
      const recipe = parse(localize(page.block('With Keycloak', 'yaml')))
      emergencyToken = recipe.admin_api_token
      const postgres = { host, port: toPostgres.port, user, password, database, ...patientPostgres }
      const start = () => group.start({ ...recipe, postgres })
      nodes = [await start(), await start(), await start()]
    })
    after(() => resources.release())

    beforeEach(async () => {
      toKeycloak.onRequest = toPostgres.onRequest = () => {}
      await untilAllNodesCounted(nodes, bearer(emergencyToken))
      await stage.browser.reset()
    })

    /** One node begins a sign-in, another finishes it, and the third gets all other requests. */
    const balance: NonNullable<NodeGroup['upstream']['answer']> = async (incoming, response) => {
      const { method, url, headers } = incoming
      const body = await buffer(incoming)
      const index = url !== '/auth' || method === 'DELETE' ? 2 : method === 'GET' ? 0 : 1
      if (index === 1) returned = JSON.parse(String(body))
      const forwarded = request(
        nodes[index].gatewayAdmin + url,
        { method, headers, agent: false },
        (answer) => {
          response.writeHead(answer.statusCode as number, answer.headers).flushHeaders()
          answer.on('error', () => response.destroy()).pipe(response)
        },
      )
      forwarded.on('error', () => response.destroy()).end(body)
      response.on('close', () => forwarded.destroy())
    }

    const shows = (text: string) => eventually(async () => expect((await stage.shown()).text).include(text))

    const askEach = (token: string, path = '/userinfo') =>
      Promise.all(nodes.map((node) => node.askGateway('GET', path, undefined, bearer(token))))

    const statuses = async (token: string) => (await askEach(token)).map(({ status }) => status)

    const tokenOfTab = () =>
      stage.browser.run(
        () => Object.entries(sessionStorage).find(([key]) => key.includes('token'))?.[1] ?? '',
      )

    async function press(label: string): Promise<void> {
      await shows(label)
      await stage.browser.follow(
        (text) =>
          [...document.querySelectorAll('button')].find((one) => one.innerText.endsWith(text))?.click(),
        label,
      )
    }

    async function addMember(group = platform): Promise<User> {
      const user = await stage.realm.addUser()
      await stage.realm.ask('PUT', `/users/${user.id}/groups/${group}`)
      return user
    }

    async function goToKeycloak(): Promise<void> {
      await stage.open(`${pageUrl}#/services`)
      await press('Sign in with OpenID Connect')
    }

    async function signIn(user: User): Promise<string> {
      await goToKeycloak()
      await stage.submitForm(user)
      await shows('Sign out')
      return tokenOfTab()
    }

    async function expectRefusal(user: User, message: string): Promise<void> {
      await stage.submitForm(user)
      await shows(message)
      expect(await tokenOfTab()).equal('')
      const { body } = await nodes[0].askGateway('GET', '/rbac/users', undefined, bearer(emergencyToken))
      expect(body.data.map(({ subject }: JsonObject) => subject)).not.include(user.id)
    }

    it("begins on one node, finishes on another, and grants the group's role on all nodes for an hour", async () => {
      const user = await addMember()
      const token = await signIn(user)
      expect((await stage.shown()).url).equal(`${pageUrl}#/services`)
      const name = `oidc:${user.email}`
      for (const { body } of await askEach(token)) {
        expect(body).deep.include({ kind: 'sign-in', name, roles: ['admin'] })
        expect(body.ttl).within(3000, 3600)
      }
      await nodes[0].askGateway('POST', '/consumers', { username: 'by-sign-in' }, bearer(token))
      expect((await askEach(token, '/history'))[0]?.text).include(`"${name}"`)
      for (const { output } of nodes) expect(output).not.include(token)
    })

    it('rejects a person without a group, and one in a subgroup of the same name', async () => {
      const stranger = await stage.realm.addUser()
      await goToKeycloak()
      await expectRefusal(stranger, 'has no role on this gateway: the issuer did not send any groups')
      const shop = await stage.realm.ask('POST', '/groups', { name: 'shop' })
      const subgroup = await stage.realm.ask('POST', `/groups/${shop}/children`, { name: 'platform' })
      const seller = await addMember(subgroup.id)
      await stage.browser.reset()
      await goToKeycloak()
      await expectRefusal(seller, 'none of the groups grants one')
    })

    it('rejects an authorization code that was already used, on each node', async () => {
      const token = await signIn(await addMember())
      for (const node of nodes) {
        const { status, body } = await node.askGateway('POST', '/auth', returned)
        expect(status).equal(401)
        expect(body.message).include('invalid_grant')
      }
      expect(await statuses(token)).deep.equal([200, 200, 200])
    })

    it('rejects an ID token with another nonce', async () => {
      await goToKeycloak()
      const form = new URL((await stage.shown()).url)
      form.searchParams.set('nonce', 'of-another-attempt')
      await stage.open(form.href)
      await expectRefusal(await addMember(), '"nonce"')
    })

    it('signs out on all nodes', async () => {
      const token = await signIn(await addMember())
      await press('Sign out')
      expect(await statuses(token)).deep.equal([401, 401, 401])
      await shows('Sign in to Troop')
    })

    it("ends all of a person's sign-ins when a super-admin deletes that person by name", async () => {
      const user = await addMember()
      const first = await signIn(user)
      await stage.browser.reset()
      const second = await signIn(user)
      const path = `/rbac/users/oidc:${user.email}`
      const { status, headers } = await nodes[0].askGateway('DELETE', path, undefined, bearer(emergencyToken))
      expect([status, headers.get('x-troop-applied')]).deep.equal([204, '3/3'])
      expect([...(await statuses(first)), ...(await statuses(second))]).deep.equal(Array(6).fill(401))
      await shows('Your session has ended')
    })

    it('keeps existing sign-ins and the configured admin token valid while the issuer is unreachable, but allows no new sign-in', async () => {
      const token = await signIn(await addMember())
      await stage.browser.reset()
      await goToKeycloak()
      toKeycloak.onRequest = (data, wire) => data.includes('/openid-connect/token ') && wire.cut()
      await expectRefusal(await addMember(), 'did not get a usable response from the issuer')
      await nodes[1].logged(/calls to an OpenID issuer failed/)
      for (const valid of [token, emergencyToken]) expect(await statuses(valid)).deep.equal([200, 200, 200])
    })

    it('lets signed-in users read while Postgres is unreachable, and allows new sign-ins once it is back', async () => {
      const token = await signIn(await addMember())
      await stage.browser.reset()
      await goToKeycloak()
      toPostgres.onRequest = (_data, wire) => wire.cut()
      toPostgres.cut()
      await stage.submitForm(await addMember())
      await shows('Postgres cannot be reached')
      for (const valid of [token, emergencyToken])
        expect((await askEach(valid, '/services')).map(({ status }) => status)).deep.equal([200, 200, 200])
      toPostgres.onRequest = () => {}
      await untilAllNodesCounted(nodes, bearer(emergencyToken))
      // Keycloak still has the browser's session, and asks for no password.
      await press('Sign in with OpenID Connect')
      await shows('Sign out')
      expect(await statuses(await tokenOfTab())).deep.equal([200, 200, 200])
    })
  })
}
