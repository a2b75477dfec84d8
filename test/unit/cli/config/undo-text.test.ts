import { expect } from 'chai'
import { undoRejectionReport } from '../../../../src/admin/declarative/configuration.ts'
import {
  formatUndoSelection,
  parseUndoSelection,
  type UndoFilters,
  undoneLines,
} from '../../../../src/cli/config/undo-text.ts'

const unset: UndoFilters = { since: undefined, until: undefined, by: undefined, tags: undefined }

describe('the arguments and messages of troop undo', () => {
  it('keep the filters in the command that repeats an undo', () => {
    const filters = { ...unset, by: 'deck ci', tags: 'a,b' }
    expect(formatUndoSelection(parseUndoSelection('3..9', undefined, filters))).to.equal(
      "3..9 --by 'deck ci' --tags 'a,b'",
    )
    expect(
      formatUndoSelection(parseUndoSelection(undefined, undefined, { ...filters, since: 2, until: 9 })),
    ).to.equal("--since 2 --until 9 --by 'deck ci' --tags 'a,b'")
  })

  it('are rejected if they could select more changes than intended', () => {
    for (const [change, name, filters] of [
      [undefined, undefined, {}],
      [undefined, undefined, { by: 'deck' }],
      [undefined, undefined, { since: 1, by: '' }],
      [undefined, undefined, { since: 1, tags: ',' }],
      ['7', undefined, { since: 1 }],
      ['7', undefined, { until: 9 }],
      ['route', 'orders', { by: 'deck' }],
    ] as const)
      expect(
        () => parseUndoSelection(change, name, { ...unset, ...filters }),
        JSON.stringify(filters),
      ).to.throw(/./)
  })

  it('list each author of a long range', () => {
    const at = new Date(0).toISOString()
    const undoes = Array.from({ length: 12 }, (_, position) => ({
      position,
      at,
      actor: position === 5 ? 'jon' : 'deck',
    }))
    expect(undoneLines({ ...undoRejectionReport([]), undoes }, 0)[1]).to.equal(
      'Undo of 10 changes between these: 9 by deck and 1 by jon',
    )
  })
})
