import { expect } from 'chai'
import { TroopError } from '../../../../src/base/errors.ts'
import { BodyBudgetSpent } from '../../../../src/plugins/api/body-hold.ts'
import { definePlugin } from '../../../../src/plugins/api/plugin.ts'
import { culpritOf, handOver, loadInScope, runInScope } from '../../../../src/plugins/api/plugin-scope.ts'

const own = (path: string) => new URL(`../../../../src/${path}`, import.meta.url).href

function thrownAt(...files: string[]): Error {
  const frames = files.map((file) => `    at async act (${file}:1:2)`)
  return Object.assign(new Error('x'), { stack: ['Error: x', ...frames].join('\n') })
}

describe('an unhandled error', () => {
  const plugin = definePlugin({ name: 'custom', phases: {} })
  const file = 'file:///plugins/custom.ts?version=1'
  const inScope = (error: unknown) => runInScope(plugin, () => culpritOf(error, true))
  before(() => loadInScope('./custom.ts', async () => plugin))

  it('is attributed to the plugin that began the work', async () => {
    const given = await handOver(Promise.reject(thrownAt(own('datastore/rows/store.ts')))).catch(
      (error) => error,
    )
    const errors = [
      thrownAt(file, own('proxy/proxy.ts')),
      thrownAt('node:internal/deps/undici', '/plugins/node_modules/library/index.js'),
      thrownAt(own('plugins/kit/http/http-transport.ts')),
      Object.assign(new TroopError('unknown', 'x'), { stack: thrownAt(own('catalog/view.ts')).stack }),
      Object.assign(new BodyBudgetSpent(), { stack: thrownAt(own('proxy/http/body-account.ts')).stack }),
      given,
      'text',
    ]
    for (const error of errors) expect(inScope(error)).deep.equal({ plugin: 'custom' })
  })

  it("is attributed to Troop if it comes from Troop's own work, even if a plugin began that", () => {
    expect(inScope(thrownAt(own('base/json.ts'), own('catalog/apply.ts')))).equal(undefined)
    expect(inScope(thrownAt('/node_modules/pg/client.js', own('event-log/follower.ts')))).equal(undefined)
    for (const path of ['base/rpc/rpc.ts', 'plugins/shipped/acl/acl.ts'])
      expect(inScope(thrownAt(own(path))), path).equal(undefined)
  })

  it("is attributed to Troop outside of a plugin's work, except for a rejected promise in a body transformation", () => {
    expect(inScope(thrownAt(own('../dist/chunks/without-map.js')))).equal(undefined)
    expect(culpritOf(thrownAt('node:net'), true)).equal(undefined)
    expect(culpritOf(thrownAt(file, own('catalog/apply.ts')), true)).equal(undefined)
    expect(culpritOf(thrownAt(file, own('proxy/pipeline/piped-body.ts')), false)).equal(undefined)
    expect(culpritOf(thrownAt(file, own('proxy/pipeline/piped-body.ts')), true)).deep.equal({})
  })
})
