import { PassThrough } from 'node:stream'
import { json } from 'node:stream/consumers'
import { expect } from 'chai'
import {
  errorOf,
  rejectionReport,
  undoRejectionReport,
} from '../../../../src/admin/declarative/configuration.ts'
import { ChangeWatch } from '../../../../src/cli/config/change-watch.ts'
import { watchLines } from '../../../../src/cli/config/watch-report.ts'
import { Printer } from '../../../../src/cli/printer.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'

describe('the watch of a change', () => {
  const admin = new Upstream()
  before(() => admin.start())
  after(() => admin.stop())

  /** All requests fail but those of the first reading. */
  function readingOf(number: number) {
    const all = { requests: 100 * number, errors: 100 * (number - 1), client_errors: 0 }
    const node = { node: 'gw-1', seconds: number, all, unrouted: 0, routes: { '5b1c': all } }
    return { since: 0, unanswered: [], data: [node] }
  }

  it('identifies the change by its digest, and does not suggest undoing its position if the change is lost', async () => {
    const stamp = { position: 7, digest: 'a'.repeat(64) }
    const lost = undoRejectionReport([errorOf({ code: 'change-lost', message: 'the log no longer has it' })])
    let readings = 0
    let asked: unknown
    admin.answer = async (request, response) => {
      const isUndo = request.url === '/config/undo'
      if (isUndo) asked = await json(request)
      response.writeHead(isUndo ? 400 : 200, { 'content-type': 'application/json' })
      response.end(JSON.stringify(isUndo ? lost : readingOf(++readings)))
    }
    const watch = await ChangeWatch.prepare({
      admin: { url: admin.url, token: undefined },
      durationMs: 600_000,
      allowsOpening: false,
      timeoutMs: 0,
      printer: new Printer(new PassThrough()),
    })
    const routes = [{ id: '5b1c', name: 'orders', action: null }]
    const report = await watch.follow({ ...rejectionReport([]), outcome: 'saved', ...stamp, routes })
    expect(asked).to.include(stamp)
    expect(report.outcome).to.equal('lost')
    expect(watchLines(report, { change: 'troop undo 7', undo: '' }).join()).not.to.include('undo 7')
  })
})
