// This version on the stored database of each release. The tests of a release build on each other.
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import {
  dumpKey,
  featuresOf,
  quota,
  readRecordedLists,
  releasedVersions,
  restoreDump,
} from '../../support/compatibility/released-dump.ts'
import { marker, showsSecret } from '../../support/model/marked-secrets.ts'
import { testKey } from '../../support/node/keyring.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { signedToken } from '../../support/plugins/token.ts'
import { root } from '../../support/sources.ts'

const nextKey = testKey('next')

for (const version of releasedVersions)
  describe(`the database of ${version}`, () => {
    const { hasRoutes, hasCustomRouteCredentials, hasKeyring } = featuresOf(version)
    let group: NodeGroup
    let node: NodeProcess

    before(async () => {
      group = await NodeGroup.make()
      await restoreDump(version, group.database)
      const badges = hasCustomRouteCredentials
        ? 'docs/examples/badges/badges.ts'
        : 'test/support/plugins/api-badges.ts'
      const settings = {
        custom_plugins: [join(root, badges)],
        keyring_keys: [dumpKey.text, nextKey.text],
        log: { keep_days: 100_000 },
      }
      node = await group.start(settings, { env: { DUMP_SECRET: 'sesame' } })
    })
    after(() => group?.remove())

    const statusOf = async (path: string, headers = {}) => (await node.call(path, { headers })).status

    async function expectRecordedLists(): Promise<void> {
      const { ask, askGateway } = await readRecordedLists(version)
      for (const [api, lists] of [['ask', ask] as const, ['askGateway', askGateway] as const])
        for (const [path, rows] of Object.entries(lists)) {
          const { data } = (await node[api]('GET', path)).body
          // The history has grown since.
          expect(path === '/history' ? data : data.slice(0, rows.length), path).to.containSubset(rows)
        }
    }

    /** Returns the rows of all tables that the log follows, as Postgres has them. */
    async function readStoredRows(): Promise<string> {
      const tables = await group.database.query(`select tgrelid::regclass::text as name from pg_trigger
        where tgname = 'log_change' and tgrelid <> 'nodes'::regclass order by 1`)
      const read = ({ name }: JsonObject) => group.database.query(`select t::text from ${name} t order by 1`)
      return JSON.stringify(await Promise.all(tables.map(read)))
    }

    async function activate(key: string): Promise<string> {
      const { status, text } = await node.askGateway('POST', '/keyring/activate', { key })
      expect(status, text).to.equal(200)
      await expectRecordedLists()
      return readStoredRows()
    }

    it('has the entities and the history that the release listed', expectRecordedLists)

    it('keeps its entities while the keyring is rotated and switched off', async () => {
      expect((await node.askGateway('GET', '/keyring')).body.active).to.equal(hasKeyring ? dumpKey.id : null)
      const original = await readStoredRows()
      expect(showsSecret(original)).to.equal(!hasKeyring)
      const rotated = await activate(nextKey.id)
      expect([showsSecret(rotated), rotated.includes(dumpKey.id)]).to.deep.equal([false, false])
      const plain = await activate('none')
      expect(plain).not.to.include(nextKey.id)
      if (!hasKeyring) expect(plain).to.equal(original)
    })

    it("admits the callers of APIs and of a custom plugin's table, up to the rest of a quota", async () => {
      const { url } = group.upstream
      await node.ask('PATCH', '/apis/api', { upstream_url: url })
      if (hasCustomRouteCredentials) await node.askGateway('PATCH', '/services/open', { url })
      else await node.ask('PATCH', '/apis/staff', { upstream_url: url })
      expect(await statusOf('/staff', { badge: 'b-1' })).to.equal(200)
      expect(await statusOf('/staff', { badge: 'b-2' })).to.equal(401)
      expect(await statusOf('/api?apikey=unknown')).to.equal(403)
      await expectRestOfQuota('/api?apikey=lasting-api')
    })

    async function expectRestOfQuota(path: string): Promise<void> {
      for (let count = quota.used; count < quota.limit; count++) expect(await statusOf(path)).to.equal(200)
      expect(await statusOf(path)).to.equal(429)
    }

    if (!hasRoutes) return

    it('admits the callers of routes by key, password and token, up to the rest of a quota', async () => {
      await node.askGateway('PATCH', '/services/open', { url: group.upstream.url })
      const logIn = (password: string) =>
        statusOf('/basic', { authorization: `Basic ${btoa(`mira:${password}`)}` })
      const sign = (secret: string) => statusOf(`/signed?jwt=${signedToken({ iss: 'ada' }, secret)}`)
      expect([await logIn(marker), await logIn('wrong')]).to.deep.equal([200, 401])
      expect([await sign('sesame'), await sign('{vault://env/dump-secret}')]).to.deep.equal([200, 401])
      await expectRestOfQuota('/keyed?apikey=lasting')
    })

    it('undoes a deletion from its history', async () => {
      expect(await statusOf('/keyed?apikey=revoked')).to.equal(401)
      const [deletion] = (await node.askGateway('GET', '/history?entity=consumer&name=gone')).body.data
      const request = { position: deletion.first - 1, until: deletion.position, allow_opening: true }
      const { body, text } = await node.askGateway('POST', '/config/undo', request)
      expect(body, text).to.include({ outcome: 'saved', create: 2 })
      expect(await statusOf('/keyed?apikey=revoked')).to.equal(200)
    })
  })
