// Results that must be right and complete with only the required fields, on a real node.
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { asWriter, type SharedCluster, sharedCluster } from '../../support/node/shared-cluster.ts'
import { ScriptedIssuer } from '../../support/plugins/scripted-issuer.ts'

describe('a gateway with only the required fields', () => {
  let cluster: SharedCluster
  before(async () => {
    cluster = await sharedCluster()
  })

  const ask = (method: string, path: string, body?: JsonObject) =>
    cluster.one.askGateway(method, path, body, asWriter)

  async function pagesOf(path: string): Promise<JsonObject[][]> {
    const { body } = await ask('GET', path)
    return [body.data, ...(body.next ? await pagesOf(body.next) : [])]
  }

  it('sends REST requests to the HTTP route of two that differ only in protocols, whatever their ids', async () => {
    for (const [name, grpcDigit, httpDigit] of [
      ['tie-a', 'f', '0'],
      ['tie-b', '0', 'f'],
    ]) {
      await cluster.write('POST', '/services', { name: `${name}`, url: cluster.upstream.url })
      for (const [digit, protocols] of [
        [grpcDigit, ['grpc', 'grpcs']],
        [httpDigit, ['http', 'https']],
      ] as const) {
        const id = `${digit}${crypto.randomUUID().slice(1)}`
        const route = { id, paths: [`/${name}`], protocols, strip_path: false }
        await cluster.write('POST', `/services/${name}/routes`, route)
      }
      expect((await cluster.two.call(`/${name}`)).status, name).equal(200)
    }
    expect(await cluster.troop('explain', 'http://test/tie-a')).include("its protocols lack the request's")
  })

  it('filters nested lists by tags, and keeps tags and size in next', async () => {
    await cluster.write('POST', '/upstreams', { name: 'two-teams' })
    await cluster.write('POST', '/consumer_groups', { name: 'two-teams' })
    for (let i = 1; i <= 6; i++) {
      const tags = [i === 3 ? 'team-b' : 'team-a']
      await cluster.write('POST', '/upstreams/two-teams/targets', { target: `127.0.0.1:${i}`, tags })
      await cluster.write('POST', '/consumers', { username: `two-teams-${i}`, tags })
      await cluster.write('POST', '/consumer_groups/two-teams/consumers', { consumer: `two-teams-${i}` })
    }
    for (const list of ['targets', 'targets/all']) {
      const pages = await pagesOf(`/upstreams/two-teams/${list}?tags=team-a&size=2`)
      expect(pages.map(({ length }) => length)).deep.equal([2, 2, 1])
      expect(pages.flat().flatMap(({ tags }) => tags)).not.include('team-b')
    }
    const members = await pagesOf('/consumer_groups/two-teams/consumers?tags=team-b')
    expect(members.flat().map(({ username }) => username)).deep.equal(['two-teams-3'])
  })

  it('allows an IPv6 origin', async () => {
    await cluster.addRoute('ipv6-origin')
    const origins = ['http://[::1]:3000', 'https://[fd00::7]:*', 'https://z.test']
    await cluster.write('POST', '/routes/ipv6-origin/plugins', { name: 'cors', config: { origins } })
    const isAllowed = async (origin: string) =>
      (await cluster.two.call('/ipv6-origin', { headers: { origin } })).headers.has(
        'access-control-allow-origin',
      )
    const sent = ['http://[::1]:3000', 'https://[fd00::7]:8443', 'http://1:3000', 'https://f']
    expect(await Promise.all(sent.map(isAllowed))).deep.equal([true, true, false, false])
  })

  it("shows and resets the usage of a token's user, and names that user in troop failures", async () => {
    const issuer = new ScriptedIssuer()
    await issuer.start()
    try {
      await cluster.addRoute('token-usage')
      const add = (plugin: JsonObject) => cluster.write('POST', '/routes/token-usage/plugins', plugin)
      await add({ name: 'openid-connect', config: { issuer: issuer.url, client_id: 'gateway' } })
      await add({
        name: 'rate-limiting',
        instance_name: 'token-usage',
        config: { year: 1, policy: 'cluster' },
      })
      const headers = { authorization: `Bearer ${issuer.sign({ sub: 'User-17' })}` }
      const call = async () => (await cluster.two.call('/token-usage', { headers })).status
      expect([await call(), await call()]).deep.equal([200, 429])
      expect(await cluster.troop('failures', '--status', '429', '--route', 'token-usage')).include('User-17')

      const usage = '/plugins/token-usage/usage'
      expect((await ask('GET', `${usage}/User-17`)).body.periods.year.spent).equal(1)
      expect((await ask('PATCH', `${usage}/misspelled`, { spent: 1 })).status).equal(404)
      expect((await ask('PATCH', `${usage}/User-17`, { spent: 0 })).status).equal(200)
      expect(await call()).equal(200)
    } finally {
      await issuer.stop()
    }
  })
})
