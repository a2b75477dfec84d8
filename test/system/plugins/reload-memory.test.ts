// A reload opens all plugins again. The previous ones hold their Lua runtime and their caches until they are
// garbage, so nothing in the worker may keep them.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { NodeGroup } from '../../support/node/node-group.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { writeLuaPlugin } from '../../support/plugins/lua-folder.ts'
import { connect } from '../../support/proxy/raw-http.ts'
import { eventually, nextEvent } from '../../support/wait.ts'

/** Collects the worker's garbage, and returns the numbers of the instances of this plugin that are left. */
const census = `import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { definePlugin } from 'troop'

setFlagsFromString('--expose-gc')
// A reload can import this file again.
const instances = (globalThis.instances ??= [])

export default definePlugin({
  name: 'census',
  open() {
    function access() {
      runInNewContext('gc')()
      return { status: 200, body: instances.flatMap((one, i) => (one.deref() ? [i + 1] : [])).join() }
    }
    instances.push(new WeakRef(access))
    return { access }
  },
})`

/** Each route gets a single request, which is followed by a reload. */
const rareRoutes = ['first', 'second', 'third']

describe('memory after a reload @slow', () => {
  let group: NodeGroup
  let node: NodeProcess

  before(async () => {
    group = await NodeGroup.make()
    node = await NodeProcess.prepare(group.database, {
      custom_plugins: ['./census.mjs', './kong/plugins/ticker'],
    })
    group.nodes.push(node)
    await writeFile(join(node.dir, 'census.mjs'), census)
    const ticker =
      'function Plugin:init_worker() ngx.timer.every(3600, function() end) end function Plugin:access() end'
    await writeLuaPlugin(node.dir, 'ticker', ticker)
    await node.launch()
    await node.askGateway('POST', '/services', { name: 'all', url: group.upstream.url })
    for (const name of ['census', ...rareRoutes]) {
      await node.askGateway('POST', '/services/all/routes', { name, paths: [`/${name}`] })
      await node.askGateway('POST', `/routes/${name}/plugins`, { name: name === 'census' ? name : 'ticker' })
    }
  })
  after(() => group?.remove())

  it('frees all previous plugins, although their routes and connections stay idle', async () => {
    using clients = new DisposableStack()
    for (const route of rareRoutes) {
      const client = clients.adopt(await connect(Number(new URL(node.proxy).port)), (one) => one.destroy())
      client.write(`GET /${route} HTTP/1.1\r\nHost: test\r\n\r\n`)
      expect(String(await nextEvent(client, 'data'))).to.match(/^HTTP\/1.1 200/)
      const from = node.output.length
      node.signal('SIGHUP')
      await node.logged(/reloaded/, from)
    }
    await eventually(async () => expect((await node.call('/census')).text).to.equal('4'))
  })
})
