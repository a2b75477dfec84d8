import { expect } from 'chai'
import { undoRejectionReport } from '../../../../src/admin/declarative/configuration.ts'
import { type WatchReport, watchLines } from '../../../../src/cli/config/watch-report.ts'

describe('the printed outcome of --watch', () => {
  const route = { id: '5b1c', name: 'orders', action: null }
  const linesOf = (report: Partial<WatchReport>) =>
    watchLines(
      {
        outcome: 'steady',
        watchedMs: 60_020,
        before: { requests: 1000, errors: 50, client_errors: 0 },
        after: { requests: 3, errors: 0, client_errors: 1 },
        rises: [],
        unjudged: [],
        unanswered: [],
        undo: null,
        failure: null,
        ...report,
      },
      { change: 'troop undo 7', undo: 'troop undo 8' },
    ).flat(2)
  const figures = '3 requests, 0 % errors, 33.3 % refusals; before 1000 requests, 5 % errors, 0 % refusals.'

  it('lists the nodes and routes that a good result does not cover', () => {
    expect(linesOf({ unjudged: [route], unanswered: ['gw-2_192.0.2.2:7946_0a1b'] })).to.deep.equal([
      'warn',
      'The figures exclude gw-2_192.0.2.2:7946, which did not respond.',
      'warn',
      'Too few requests to evaluate route orders individually.',
      'ok',
      `No clear rise of errors or refusals in 60 s: ${figures}`,
    ])
  })

  it('reports that the change stays if there were too few requests, or no statistics', () => {
    const stays = 'The change is still in place. To undo it: troop undo 7'
    expect(linesOf({ outcome: 'too-few' })).to.include.members([
      `Too few requests to judge in 60 s: ${figures}`,
      stays,
    ])
    expect(linesOf({ outcome: 'unwatched', failure: 'no answer' })).to.deep.equal([
      'error',
      'Not watched to the end: no answer',
      stays,
    ])
  })

  it('explains how one caller reaches both variants if a canary had too few requests', () => {
    const textOf = (quiet: WatchReport['unjudged']) => linesOf({ outcome: 'too-few', unjudged: quiet }).join()
    expect(textOf([{ ...route, canary: 'only' }]))
      .to.include('hash: none')
      .and.not.include('before the change')
    expect(textOf([route]))
      .to.include('10 requests before the change')
      .and.not.include('hash')
  })

  it('gives the statistics and the reason if a later change blocks the undo', () => {
    const [before, after] = [
      { count: 50, requests: 1000 },
      { count: 20, requests: 20 },
    ]
    const place = { hint: null, file: null, line: null, entity: null, field: null }
    const undo = undoRejectionReport([
      { code: 'rows-changed', message: 'mira changed route orders', ...place },
    ])
    const rises = [{ kind: 'errors', route, before, after, isSevere: true }] as const
    expect(linesOf({ outcome: 'left', rises, undo })).to.deep.equal([
      'error',
      'Responses got worse in 60 s, and the change stays.',
      'route orders: 20 of 20 requests (100 %) had errors, before 50 of 1000 (5 %)',
      'It cannot be undone: mira changed route orders',
    ])
  })
})
