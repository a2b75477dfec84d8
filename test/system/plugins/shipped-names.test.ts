// One node has custom plugins with the names of shipped ones, and the other node lacks them.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { eventually } from '../../support/wait.ts'

/** The fields of each custom plugin. */
const configs = {
  canary: {},
  compression: {},
  'limit-conn': { conn: { type: 'number', default: 5 }, scope: { type: 'string', default: 'all' } },
  'oas-validation': { document: { type: 'string', default: 'own' } },
  'request-validator': { schema: { type: 'string', default: 'own' } },
}

describe('a node that lacks a custom plugin with the name of a shipped one @slow', () => {
  let planes: Planes
  let control: NodeProcess
  let able: NodeProcess
  let lacking: NodeProcess

  before(async () => {
    planes = await Planes.make()
    const custom_plugins: string[] = []
    for (const [name, config] of Object.entries(configs)) {
      custom_plugins.push(join(planes.dir, `${name}.ts`))
      const members = `name: '${name}', priority: 1, config: ${JSON.stringify(config)}`
      await writeFile(
        join(planes.dir, `${name}.ts`),
        `import { definePlugin } from 'troop'
        export default definePlugin({ ${members}, phases: { access: () => ({ status: 403 }) } })`,
      )
    }
    control = await planes.startControlPlane({ custom_plugins })
    able = await planes.startDataPlane([control], { custom_plugins })
    lacking = await planes.startDataPlane([control])
    await control.askGateway('POST', '/services', { name: 'shop', url: planes.group.upstream.url })
    await control.askGateway('POST', '/services/shop/routes', { paths: ['/shop'] })
  })
  after(() => planes?.remove())

  const statuses = () => Promise.all([able, lacking].map(async (node) => (await node.call('/shop')).status))

  for (const name of Object.keys(configs))
    it(`is counted in a warning on the write, and returns 503 instead of running the shipped ${name}`, async () => {
      const { status, headers, body } = await control.askGateway('POST', '/plugins', { name })
      try {
        expect([status, await statuses()]).to.deep.equal([201, [403, 503]])
        expect(headers.get('x-troop-warning')).to.include(
          `custom plugin ${name} is missing on 1 of 2 proxy nodes`,
        )
        await eventually(async () =>
          expect((await control.askGateway('GET', '/clustering/data-planes')).text).to.include(
            'plugin_set_incompatible',
          ),
        )
      } finally {
        await control.askGateway('DELETE', `/plugins/${body.id}`)
      }
      expect(await statuses()).to.deep.equal([200, 200])
    })

  it('runs a shipped plugin that no node replaces, without a warning', async () => {
    const plugin = { name: 'pre-function', config: { access: ['kong.response.exit(418)'] } }
    const { headers } = await control.askGateway('POST', '/plugins', plugin)
    expect([headers.get('x-troop-warning'), await statuses()]).to.deep.equal([null, [418, 418]])
  })
})
