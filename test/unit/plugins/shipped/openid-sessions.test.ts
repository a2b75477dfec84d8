// How openid-connect stores, finds, extends and refreshes sessions.
import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { sessionEntity } from '../../../../src/plugins/kit/auth/session-entity.ts'
import type { Grant } from '../../../../src/plugins/kit/openid/issuer-client.ts'
import { Issuers } from '../../../../src/plugins/kit/openid/issuers.ts'
import { Refresher } from '../../../../src/plugins/shipped/openid-connect/refresher.ts'
import {
  SessionStore,
  type SignInOrigin,
  type StoredSession,
} from '../../../../src/plugins/shipped/openid-connect/session-store.ts'
import type { Settings } from '../../../../src/plugins/shipped/openid-connect/settings.ts'
import { ScriptedIssuer } from '../../../support/plugins/scripted-issuer.ts'
import { MemoryHost } from '../../../support/plugins/socketless-plugin.ts'
import { writeConfig } from '../../../support/plugins/written-rows.ts'
import { until } from '../../../support/wait.ts'

const sessions = tableOf(sessionEntity)
const dayMs = 86_400_000

describe('the sessions of openid-connect', () => {
  let host: MemoryHost
  let store: SessionStore
  let settings: Settings
  let writes: number

  async function settingsWith(config: JsonObject): Promise<Settings> {
    const { row } = await writeConfig('openid-connect', {
      issuer: 'https://id.test',
      client_id: 'gateway',
      ...config,
    })
    return row as unknown as Settings
  }

  beforeEach(async () => {
    host = new MemoryHost()
    store = new SessionStore(host.forPlugins)
    settings = await settingsWith({})
    writes = 0
    host.writer.onWrite = () => void writes++
  })

  const find = async (secret: string, given = settings) =>
    store.findNewest([secret], given, host.catalog.view())
  async function begin(grant: Partial<Grant> = {}, origin: SignInOrigin = {}): Promise<StoredSession> {
    const usual = { claims: { sub: 'ann', iat: 1000 }, accessToken: 'old', idToken: '', lifeSeconds: 300 }
    const secret = await store.insert({ ...usual, refreshToken: undefined, ...grant }, origin, settings)
    writes = 0
    return (await find(secret)) as StoredSession
  }
  const rows = () => host.writer.rows(sessions)
  const leftMs = () => Number(rows()[0]?.expires_at) - host.clock.now()
  const failWrites = () => {
    host.writer.onWrite = () => {
      writes++
      throw new Error('away')
    }
  }

  it('end at the lowest timeout that is not 0, and after 30 idle days at the latest', async () => {
    const cases = [
      [100, 200, 300, 100_000],
      [200, 100, 300, 100_000],
      [200, 300, 100, 100_000],
      [0, 200, 0, 200_000],
      [0, 0, 0, 30 * dayMs],
      [31_000_000, 31_000_000, 0, 30 * dayMs],
    ] as const
    for (const [session_idling_timeout, session_rolling_timeout, session_absolute_timeout, lifeMs] of cases) {
      settings = await settingsWith({
        session_idling_timeout,
        session_rolling_timeout,
        session_absolute_timeout,
      })
      const { secret, row } = await begin()
      expect(row.expires).equal((host.clock.now() + lifeMs) / 1000)
      host.clock.advance(lifeMs - 1)
      expect(await find(secret)).not.equal(undefined)
      host.clock.advance(1)
      expect(await find(secret)).equal(undefined)
      host.clock.advance(1000 - (host.clock.now() % 1000))
    }
  })

  it('end at the absolute timeout of the route that reads them', async () => {
    const { secret } = await begin()
    host.clock.advance(10_000)
    expect(await find(secret, await settingsWith({ session_absolute_timeout: 10 }))).equal(undefined)
  })

  it('are shared only by routes that trust the same issuer, client and secret', async () => {
    const { secret } = await begin()
    const others: JsonObject[] = [
      { issuer: 'https://other.test' },
      { session_secret: 'other' },
      { issuers_allowed: ['other'] },
      { userinfo_endpoint: 'https://other.test' },
    ]
    for (const config of others) expect(await find(secret, await settingsWith(config))).equal(undefined)
    expect(await find(secret, await settingsWith({ scopes: ['mail'] }))).not.equal(undefined)
  })

  it('are found without a wait if the node has their rows', async () => {
    const stored = await begin()
    expect(store.findNewest([stored.secret], settings, host.catalog.view())).equal(stored)
  })

  it('remain valid after an upgrade, as do logouts by the issuer', async () => {
    const session_id = 'oidc-5a4a6fe0d4b06e6334355d537e121fe258fa9e0a69089e41e59045c96860a1d8'
    const data =
      'AAAAAAAAAAAAAAAAYlbav8tuwsIU-HhqRum1HxIrh33vEBI_HnaQBmIhGQFd8IdLI1P1NLcKsRTZeqKDlXPU_wMwoJ7DQR9gT9UB7frpA3HfUmD2bM23SdzkjrhjbL-0EwZOcVRS_tZ1lKqZsi0j8EsSHPlpaeD5S5UcvnXmuZq8gYB27CPyuY5_7-Eq3dD-CZie'
    await host.writer.insert(sessions, { session_id, data })
    expect((await find('secret'))?.session.grant.accessToken).equal('old')
    const logoutId = 'oidc-logout-a2114fb156ebce3c89361682c365a7dfdcff3a3ecc7fae37f854788a502ab8ed'
    await host.writer.insert(sessions, { session_id: logoutId, data: '1000' })
    expect(await begin()).equal(undefined)
  })

  it('cannot be decrypted with the content of another row', async () => {
    const [one, other] = [await begin(), await begin()]
    await host.writer.update(sessions, { session_id: one.id }, { data: String(other.row.data) })
    expect([await find(one.secret), await store.read(one)]).deep.equal([undefined, undefined])
  })

  it('are extended once after a quarter of the idle timeout, and then up to the absolute timeout', async () => {
    settings = await settingsWith({ session_idling_timeout: 100, session_absolute_timeout: 130 })
    const { secret } = await begin()
    async function useAfter(ms: number): Promise<[writes: number, leftMs: number]> {
      host.clock.advance(ms)
      const stored = (await find(secret)) as StoredSession
      for (const _ of [1, 2]) store.extend(stored, settings)
      await setImmediate()
      return [writes, leftMs()]
    }
    expect(await useAfter(25_000)).deep.equal([0, 75_000])
    expect(await useAfter(1000)).deep.equal([1, 100_000])
    expect(await useAfter(5000)).deep.equal([2, 99_000])
    expect(await useAfter(5000)).deep.equal([2, 94_000])
  })

  it('log an extension that cannot be written', async () => {
    const stored = await begin()
    failWrites()
    host.clock.advance(800_000)
    store.extend(stored, settings)
    await setImmediate()
    expect(host.logged('sessions could not be stored').map((line) => line.sessions)).deep.equal([1])
  })

  it('are listed once each, newest first, and of two equally old cookies the later one wins', async () => {
    const old = await begin()
    host.clock.advance(1000)
    const [newer, twin] = [await begin({}, { earlier: [old.secret, 'ended'] }), await begin()]
    const secretsOf = async (...shown: StoredSession[]) => {
      const found = await store.findAll(
        shown.map(({ secret }) => secret),
        settings,
        host.catalog.view(),
      )
      return found.map(({ secret }) => secret)
    }
    expect(await secretsOf(newer, old)).deep.equal([newer.secret, old.secret])
    expect(await secretsOf(old, newer, twin)).deep.equal([twin.secret, newer.secret, old.secret])
  })

  it('keep the newest session, which links to the earlier ones, if their removal fails halfway', async () => {
    const [newest, earlier] = [await begin(), await begin()]
    host.writer.onWrite = failWrites
    await store.remove(newest, earlier).catch(() => {})
    expect(rows().map(({ session_id }) => session_id)).deep.equal([newest.id])
  })

  it('are not replaced on the basis of a stale read', async () => {
    const stored = await begin()
    expect(await store.replace(stored, { ...stored.session, failedAt: 1 })).not.equal(undefined)
    expect(await store.replace(stored, { ...stored.session, failedAt: 2 })).equal(undefined)
    expect((await store.read(stored))?.session.failedAt).equal(1)
  })

  it("stay logged out for longer than an idle session can last, and other users' sessions stay valid", async () => {
    await store.logOut(settings, 'sub', 'ann', 1000)
    await store.logOut(settings, 'sub', 'ann', 999)
    expect(leftMs()).above(30 * dayMs)
    expect(await begin()).equal(undefined)
    expect(await begin({ claims: { sub: 'bob', sid: 'ann', iat: 1000 } })).not.equal(undefined)
  })

  it('report a logout that cannot be written', async () => {
    failWrites()
    expect(await store.logOut(settings, 'sub', 'ann', 1000).catch(String)).equal('Error: away')
  })

  describe('when their tokens expire', () => {
    let issuer: ScriptedIssuer
    let issuers: Issuers
    let refresher: Refresher

    beforeEach(async () => {
      issuer = await new ScriptedIssuer().start()
      issuers = new Issuers(host.forPlugins)
      refresher = new Refresher(host.forPlugins, store, issuers)
      settings = await settingsWith({ issuer: issuer.url })
    })
    afterEach(async () => {
      issuers.stop()
      await issuer.stop()
    })

    function beginRenewable(lifeSeconds = 300): Promise<StoredSession> {
      issuer.refreshTokens.add('refresh')
      return begin({ idToken: issuer.sign(), refreshToken: 'refresh', lifeSeconds })
    }
    /** Returns the access token that a request gets, and whether it has begun a refresh. */
    async function useAfter(ms: number, { secret }: StoredSession): Promise<[string | undefined, boolean]> {
      host.clock.advance(ms)
      const before = writes
      const current = await refresher.current((await find(secret)) as StoredSession, settings)
      await setImmediate()
      const hasRefreshed = writes > before
      // A refresh writes its lease and then its result.
      if (hasRefreshed) await until(() => writes >= before + 2)
      await setImmediate()
      return [current?.session.grant.accessToken, hasRefreshed]
    }

    it('end with the access token if they have no refresh token', async () => {
      const stored = await begin()
      expect(await useAfter(299_999, stored)).deep.equal(['old', false])
      expect(await useAfter(1, stored)).deep.equal([undefined, false])
    })

    for (const [lifeSeconds, dueMs] of [
      [300, 270_000],
      [40, 30_000],
    ] as const)
      it(`renew a token with a lifetime of ${lifeSeconds} s in the background after ${dueMs} ms`, async () => {
        const stored = await beginRenewable(lifeSeconds)
        expect(await useAfter(dueMs - 1, stored)).deep.equal(['old', false])
        expect(await useAfter(1, stored)).deep.equal(['old', true])
        expect(await useAfter(0, stored)).deep.equal(['access-1', false])
      })

    it('retry an unreachable issuer every ten seconds, and wait for it again after a minute', async () => {
      const stored = await beginRenewable()
      issuer.answers.token = [503, {}]
      expect(await useAfter(300_000, stored)).deep.equal(['old', true])
      expect(await useAfter(9999, stored)).deep.equal(['old', false])
      expect(await useAfter(1, stored)).deep.equal(['old', true])
      issuer.answers = {}
      expect(await useAfter(59_999, stored)).deep.equal(['old', true])
      expect(await useAfter(0, stored)).deep.equal(['access-1', false])
    })

    it("use another worker's new tokens, and do not refresh a session that it has ended", async () => {
      const outdated = await beginRenewable()
      host.clock.advance(300_000)
      issuer.granted = { expires_in: 40 }
      await new Refresher(host.forPlugins, store, issuers).current(outdated, settings)
      for (const ms of [0, 35_000]) {
        host.clock.advance(ms)
        expect((await refresher.current(outdated, settings))?.session.grant.accessToken).equal('access-1')
      }
      await store.remove(outdated)
      expect([await refresher.current(outdated, settings), issuer.count('token')]).deep.equal([undefined, 1])
    })

    it('use the refresh token once if two workers try at the same time', async () => {
      const stored = await beginRenewable()
      host.clock.advance(300_000)
      const first = refresher.current(stored, settings)
      const second = new Refresher(host.forPlugins, store, issuers).current(stored, settings)
      await first
      host.clock.advance(50)
      expect([(await second)?.session.grant.accessToken, issuer.count('token')]).deep.equal(['access-1', 1])
    })

    it('log why the issuer has ended a session', async () => {
      const stored = await beginRenewable()
      issuer.refreshTokens.clear()
      expect(await useAfter(300_000, stored)).deep.equal([undefined, true])
      const [line] = host.logged('a session has ended, since its tokens could not be renewed')
      expect(line?.reason).include('invalid_grant')
    })

    it('give up writing new tokens after five minutes', async () => {
      const stored = await beginRenewable()
      host.clock.advance(300_000)
      host.writer.onWrite = failWrites
      await Promise.resolve(refresher.current(stored, settings)).catch(() => {})
      const writesAfter = async (ms: number) => {
        host.clock.hold(ms)
        await setImmediate()
        return writes
      }
      expect([await writesAfter(299_750), await writesAfter(250), await writesAfter(250)]).deep.equal([
        2, 3, 3,
      ])
    })
  })
})
