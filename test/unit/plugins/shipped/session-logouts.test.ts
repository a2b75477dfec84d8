import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { tableOf } from '../../../../src/model/stored.ts'
import { sessionEntity } from '../../../../src/plugins/kit/auth/session-entity.ts'
import { Logouts } from '../../../../src/plugins/shipped/session/logouts.ts'
import type { ScriptedCatalog } from '../../../../src/testing/scripted-catalog.ts'
import { standaloneHost } from '../../../../src/testing/standalone-host.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { CatalogWriter } from '../../../support/plugins/writer.ts'
import { scriptedRouting } from '../../../support/proxy/scripted-routing.ts'

describe('the logouts of sessions in cookies', () => {
  const random = seededRandom(1)
  let catalog: ScriptedCatalog
  let writer: CatalogWriter
  let logouts: Logouts

  beforeEach(() => {
    catalog = scriptedRouting().catalog
    writer = new CatalogWriter()
    writer.catalog = catalog
    logouts = new Logouts({
      ...standaloneHost({ clock: new ManualClock(), random, logger: silentLogger }),
      writer,
    })
  })

  const rows = () => writer.rows(tableOf(sessionEntity))
  /** @param prefix  sessions with the same two digits share a row */
  const sessionAt = (loggedInAt: number, prefix = '', consumer = 'bob') => ({
    id: prefix + random.hex(24 - prefix.length / 2),
    consumer,
    loggedInAt,
  })

  it('take bounded space however many there are, and none is forgotten @slow', async () => {
    const ended = Array.from({ length: 20_000 }, (_, at) => sessionAt(at + 1))
    for (const session of ended) await logouts.add(session, 90_000, catalog.view())
    expect(rows()).to.have.length(256)
    expect(Math.max(...rows().map(({ data }) => String(data).length))).to.be.below(1100)
    expect(ended.filter((session) => !logouts.has(session, catalog.view()))).to.deep.equal([])
    for (const other of [sessionAt(20_000), sessionAt(1, '', 'ann')])
      expect(logouts.has(other, catalog.view())).to.equal(false)
  })

  it('are all stored if they reach one row at the same time', async () => {
    const ended = [1, 2, 3].map((at) => sessionAt(at, 'ab'))
    await Promise.all(ended.map((session) => logouts.add(session, 100, catalog.view())))
    expect(JSON.parse(String(rows()[0]?.data)).ended).to.have.length(3)
  })

  it('keep their row until the last session has ended, even one that a full row rejects already', async () => {
    for (let at = 10; at < 50; at++) await logouts.add(sessionAt(at, 'ab'), 100, catalog.view())
    await logouts.add(sessionAt(1, 'ab'), 500, catalog.view())
    await logouts.add(sessionAt(60, 'ab'), 200, catalog.view())
    expect(rows().map(({ expires_at }) => expires_at)).to.deep.equal([500_000])
  })
})
