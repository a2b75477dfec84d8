// What files do to the expiry of API keys.
import { expect } from 'chai'
import type { JsonObject } from '../../../../src/base/json.ts'
import type { ConfigurationReport } from '../../../../src/reports/configuration-change.ts'
import { fileWith, KeyStore, startMs } from '../../../support/admin/key-store.ts'

describe('the expiry of a key in a file', () => {
  let keys: KeyStore
  before(async () => {
    keys = await new KeyStore().start()
  })
  after(() => keys.stop())
  beforeEach(() => {
    keys.nowMs = startMs
    return keys.empty()
  })

  const apply = (fields: JsonObject = {}, scope: JsonObject = {}) =>
    keys.apply(fileWith({ key: 'old-key', ...fields }), scope)
  const codesOf = ({ warnings }: ConfigurationReport) => warnings.map(({ code }) => code)
  const worksAfter = async (seconds: number) => {
    keys.nowMs += seconds * 1000
    return (await keys.workingKeys()).includes('old-key')
  }

  it('is not extended by applying the file again, even after expired rows were removed', async () => {
    await apply({ ttl: 15 })
    expect([await worksAfter(14), await worksAfter(1)]).to.deep.equal([true, false])
    await keys.sweep()
    for (const fields of [{ ttl: 15 }, { ttl: 9000 }, { ttl: 0 }, { expires_at: null }, {}]) {
      expect(await apply(fields)).to.include({ outcome: 'unchanged' })
      expect(await worksAfter(0)).to.equal(false)
    }
  })

  it('counts from the apply that gives an existing key a ttl', async () => {
    await apply()
    keys.nowMs += 12_000
    await apply({ ttl: 10 })
    expect([await worksAfter(9), await worksAfter(1)]).to.deep.equal([true, false])
  })

  it('is extended by a later date, which the plan shows @slow', async () => {
    await apply({ expires_at: '2024-01-15T13:00:10+01:00' })
    expect([await worksAfter(9), await worksAfter(1)]).to.deep.equal([true, false])
    const report = await apply({ expires_at: '2024-01-16' })
    expect(report.changes.map(({ fields }) => fields)).to.deep.equal([
      { expires_at: { old: '2024-01-15T12:00:10.000Z', new: '2024-01-16T00:00:00.000Z' } },
    ])
    expect([codesOf(report), await worksAfter(0)]).to.deep.equal([[], true])
  })

  for (const fields of [{ expires_at: '1970-01-01' }, { created_at: startMs / 1000 - 12, ttl: 10 }])
    it(`causes one warning if it is in the past, as with ${JSON.stringify(fields)} @slow`, async () => {
      await apply()
      expect(codesOf(await apply(fields))).to.deep.equal(['expiry-passed'])
      expect([codesOf(await apply(fields)), await worksAfter(0)]).to.deep.equal([[], false])
    })

  it('is kept if the Admin API has set it, and the plan advises the date @slow', async () => {
    await apply()
    await keys.send('PATCH /key-auths/old-key', { ttl: 3600 })
    const { outcome, warnings } = await apply()
    expect([outcome, warnings.length]).to.deep.equal(['unchanged', 1])
    expect(warnings[0]).to.include({
      code: 'expiry-not-in-file',
      entity: 'keyauth credential of consumer shop',
    })
    expect(JSON.stringify(warnings))
      .to.include('expires_at: 2024-01-15T13:00:00.000Z')
      .but.not.include('old-key')
    const advised = await apply({ expires_at: '2024-01-15T13:00:00.000Z' })
    expect([advised.outcome, codesOf(advised)]).to.deep.equal(['unchanged', []])
  })

  it('does not pass to a new key that takes its place @slow', async () => {
    await apply({ ttl: 1 })
    keys.nowMs += 1000
    await keys.apply(fileWith({ key: 'new-key' }))
    expect(await keys.workingKeys()).to.deep.equal(['new-key'])
  })

  it('stays with its key if two keys swap their ids @slow', async () => {
    const [one, other] = [1, 2].map((n) => `00000000-0000-4000-8000-00000000000${n}`) as [string, string]
    await keys.apply(fileWith({ id: one, key: 'old-key', ttl: 1 }, { id: other, key: 'new-key' }))
    keys.nowMs += 1000
    await keys.apply(fileWith({ id: other, key: 'old-key' }, { id: one, key: 'new-key' }))
    expect(await keys.workingKeys()).to.deep.equal(['new-key'])
  })

  it('keeps the row of a declared key until it is pruned, hidden from reads @slow', async () => {
    await keys.apply(fileWith())
    for (const key of ['old-key', 'other']) await keys.send('POST /consumers/shop/key-auth', { key, ttl: 5 })
    expect(await apply()).to.include({ outcome: 'unchanged' })
    keys.nowMs += 5000
    expect(await keys.send('PATCH /key-auths/old-key', { ttl: 60 })).to.include({ status: 404 })
    await keys.sweep()
    expect(await keys.storedKeys()).to.deep.equal(['old-key'])
    expect((await keys.send('GET /key-auths')).body.data).to.deep.equal([])
    const loaded = await keys.send('POST /config', { config: fileWith({ key: 'old-key' }) })
    expect(loaded.body).to.include.keys('consumers').but.not.any.keys('keyauth_credentials')
    expect(await keys.apply(fileWith(), { prune: true })).to.include({ delete: 1 })
  })

  it('returns with its key if a deletion is undone @slow', async () => {
    await apply({ ttl: 5 })
    const { position } = await keys.apply(fileWith(), { prune: true })
    const undone = await keys.send('POST /config/undo', { position, allow_opening: true })
    expect([undone.body.outcome, await worksAfter(4), await worksAfter(1)]).to.deep.equal([
      'saved',
      true,
      false,
    ])
    await keys.sweep()
    await apply({ ttl: 5 })
    expect(await worksAfter(0)).to.equal(false)
  })

  it('is exported as a date, and for decK as the remaining seconds until it has passed @slow', async () => {
    await apply({ ttl: 100 })
    keys.nowMs += 60_000
    expect(await keys.export())
      .to.match(/expires_at: "?2024-01-15T12:01:40.000Z/)
      .and.not.include('ttl')
    expect(await keys.export('deck'))
      .to.include('ttl: 40\n')
      .but.not.match(/_at:/)
    keys.nowMs += 40_000
    expect(await keys.export()).to.include('old-key')
    expect(await keys.export('deck')).to.not.include('old-key')
  })

  it('must be one unambiguous date @slow', async () => {
    for (const expires_at of [1799538689, '2027-02-30', '2027-03-01T12:00:00', 'tomorrow', '', false]) {
      const { errors } = await apply({ expires_at })
      expect(errors[0]?.message, String(expires_at)).to.include('must be a date')
    }
    const { errors } = await apply({ expires_at: '2027-03-01', ttl: 5 })
    expect(errors[0]).to.include({ field: 'ttl' })
  })
})
