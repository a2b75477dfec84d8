// The Admin routes and metrics of custom plugins on real nodes, with the example of
// docs/reference/writing-plugins.md.
import { execFile } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'chai'
import { troopProgram } from '../../support/node/bundle.ts'
import { Exposition } from '../../support/node/exposition.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { root } from '../../support/sources.ts'

const pulse = join(root, 'docs', 'examples', 'pulse', 'pulse.ts')

describe('Admin routes and metrics of custom plugins', () => {
  let folder: string
  let group: NodeGroup
  /** The other node lacks the plugin `notes`. */
  let node: NodeProcess

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-admin-routes-'))
    await writeNotes('/notes')
    group = await NodeGroup.make()
    node = await group.start({ custom_plugins: [pulse, join(folder, 'notes.ts')] })
    await group.start({ custom_plugins: [pulse] })
    // A write waits for the other node, so both are connected afterwards.
    await node.askGateway('PUT', '/services/s', { url: group.upstream.url })
  })
  after(async () => {
    await group?.remove()
    await rm(folder, { recursive: true, force: true })
  })

  const writeNotes = (path: string) => writeFile(join(folder, 'notes.ts'), notes(path))

  function reload(): Promise<{ code?: number; stdout: string }> {
    const args = [troopProgram, 'reload', '-c', node.configPath]
    const env = { ...process.env, NO_COLOR: '1' }
    return promisify(execFile)(process.execPath, args, { env }).catch((error) => error)
  }

  it('let a plugin query its instances on all nodes', async () => {
    const { status, body } = await node.askGateway('GET', '/pulse/memory/heap')
    expect([status, body.unanswered]).deep.equal([200, []])
    expect(Object.values(body.bytes).map((bytes) => Number(bytes) > 1e6)).deep.equal([true, true])
    const refused = await node.askGateway('GET', '/pulse/memory/other')
    expect([refused.status, refused.body]).deep.equal([404, { message: 'ask for heap or resident' }])
  })

  it('show what a plugin has counted in /metrics', async () => {
    await node.askGateway('POST', '/services/s/routes', { name: 'r', paths: ['/r'] })
    await node.askGateway('POST', '/routes/r/plugins', { name: 'pulse' })
    for (const method of ['GET', 'GET', 'DELETE']) await node.call('/r', { method })
    const metrics = new Exposition(await (await fetch(`${node.gatewayAdmin}/metrics`)).text())
    const counts = ['GET', 'DELETE'].map((method) => metrics.value('pulse_requests_total', { method }))
    expect(counts).deep.equal([2, 1])
  })

  it('can write rows, and report a node that lacks the plugin', async () => {
    const { status, body, headers } = await node.askGateway('POST', '/notes', { word: 'hello' })
    expect([status, body.word, headers.get('x-troop-applied')]).deep.equal([201, 'hello', '1/2'])
  })

  it('are replaced at a reload', async () => {
    await writeNotes('/memos')
    expect((await reload()).stdout).include('Reloaded')
    expect((await node.askGateway('POST', '/notes', { word: 'old' })).status).equal(404)
    expect((await node.askGateway('POST', '/memos', { word: 'new' })).status).equal(201)
  })

  it("stay as they are if a reload is rejected for adding one of Troop's own paths", async () => {
    await writeNotes('/services/notes')
    const { code, stdout } = await reload()
    expect(code).equal(1)
    expect(stdout).include(
      'its Admin route POST /services/notes collides with GET /services/:services of Troop',
    )
    expect((await node.askGateway('POST', '/memos', { word: 'kept' })).status).equal(201)
  })
})

function notes(path: string): string {
  return `import { commonFields, defineEntity, definePlugin, sql } from 'troop'

const note = defineEntity({ name: 'note_rows', fields: { ...commonFields, word: { type: 'string' } }, lookups: [], logged: false })
const table = sql\`create table note_rows (id uuid primary key default gen_random_uuid(), created_at bigint default created_now(), word text)\`

export default definePlugin({
  name: 'notes',
  entities: [note],
  migrations: { '0001': { up: (db) => table.execute(db) } },
  phases: {},
  answers: { noted() {} },
  adminRoutes: [{
    method: 'post',
    path: '${path}',
    summary: 'Adds a note',
    handle: async ({ body }, { writer, askAll }) => ({ status: 201, body: await writer.insert(note, body), nodes: await askAll('noted') }),
  }],
})
`
}
