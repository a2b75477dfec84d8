import { expect } from 'chai'
import { adviceOnFlags, suggestCommands } from '../../../src/cli/suggestions.ts'

describe('suggestions of the command line', () => {
  const ids = [
    'start',
    'status',
    'check',
    'undo',
    'config:apply',
    'plugin:check',
    'users:list',
    'keyring:list',
  ]
  const flags = { 'dry-run': {}, tags: {}, config: {} }

  it('give the full name of a command that was typed without its group, or with the wrong one', () => {
    expect(suggestCommands('apply', '', ids)).to.deep.equal(['troop config apply'])
    expect(suggestCommands('list', '', ids)).to.deep.equal(['troop users list', 'troop keyring list'])
    expect(suggestCommands('undo', 'config:', ids)).to.deep.equal(['troop undo'])
  })

  it('correct a mistyped command within its command group, and make no unrelated guess', () => {
    expect(suggestCommands('stauts', '', ids)).to.deep.equal(['status'])
    expect(suggestCommands('aply', 'config:', ids)).to.deep.equal(['apply'])
    expect(suggestCommands('foo', '', ids)).to.deep.equal([])
  })

  it('correct a mistyped flag, and make no unrelated guess', () => {
    expect(adviceOnFlags(['--dryrun'], flags)).to.equal('. Did you mean "--dry-run"?')
    expect(adviceOnFlags(['--bogus', '--tag=shop'], flags)).to.equal('. Did you mean "--tags"?')
    for (const unknown of [[], ['--bogus'], ['-t']]) expect(adviceOnFlags(unknown, flags)).to.equal('')
  })

  it('explain where to run a command that has no --admin', () => {
    for (const flag of ['--admin', '--admin=gw1:8002'])
      expect(adviceOnFlags([flag], flags)).to.include("on that node's machine")
    expect(adviceOnFlags(['--admn'], { admin: {} })).to.equal('. Did you mean "--admin"?')
  })
})
