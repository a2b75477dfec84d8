// Applies random configuration files to running nodes, one after the other.
import { join } from 'node:path'
import { expect } from 'chai'
import fc from 'fast-check'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeClient } from '../../../src/node/host/node-client.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'

const names = ['a', 'b', 'c']
const ids = [1, 2, 3].map((n) => `00000000-0000-4000-8000-00000000000${n}`)

/** Few names and ids, so that entities swap them. */
const configuration = fc.record({
  ids: fc.shuffledSubarray(ids, { minLength: ids.length }),
  names: fc.subarray(names, { minLength: 1 }),
  services: fc.tuple(
    ...names.map(() => fc.record({ path: fc.constantFrom('/x', '/y'), hasKey: fc.boolean() })),
  ),
  routes: fc.shuffledSubarray(names, { minLength: names.length }),
  keys: fc.subarray(['k1', 'k2']),
})

describe('configuration files on three nodes', () => {
  let group: NodeGroup
  let node: NodeProcess
  before(async () => {
    group = await sharedGroup()
    node = group.nodes[0] as NodeProcess
  })

  const ask = async (act: 'plan' | 'apply', file: JsonObject, options: JsonObject = {}) => {
    const request = { files: [{ name: 'kong.yml', ...file }], prune: true, ...options }
    return (await node.askGateway('POST', `/config/${act}`, request)).body
  }
  const exported = async (format: string): Promise<JsonObject> => ({
    text: (await node.askGateway('GET', `/config?format=${format}`)).body.config,
  })
  const unchanged = { create: 0, update: 0, delete: 0, errors: [] }

  it('bring all nodes to the state of any file, from any previous state', async () => {
    const fileOf = (drawn: typeof configuration extends fc.Arbitrary<infer T> ? T : never) => ({
      text: JSON.stringify({
        _format_version: '3.0',
        services: drawn.names.map((name, at) => ({
          id: drawn.ids[at],
          name,
          url: `${group.upstream.url}${drawn.services[at]?.path}/${name}`,
          routes: [{ name: drawn.routes[at], paths: [`/${name}`] }],
          plugins: drawn.services[at]?.hasKey ? [{ name: 'key-auth' }] : [],
        })),
        consumers: [{ username: 'ann', keyauth_credentials: drawn.keys.map((key) => ({ key })) }],
      }),
    })
    const served = async () => {
      const calls = group.nodes.flatMap((node) =>
        names.flatMap((name) => ['k1', 'k2'].map((apikey) => node.call(`/${name}`, { headers: { apikey } }))),
      )
      return (await Promise.all(calls)).map(({ status, body }) => `${status} ${body.url}`)
    }
    const client = await NodeClient.find(join(node.dir, 'work'))
    const check = fc.asyncProperty(configuration, configuration, async (one, other) => {
      const states = []
      for (const drawn of [one, other, one]) {
        expect((await ask('apply', fileOf(drawn))).errors).to.deep.equal([])
        states.push([await served(), await exported('kong')])
      }
      expect(states[2]).to.deep.equal(states[0])
      expect(await ask('plan', fileOf(one))).to.deep.include(unchanged)
    })
    await fc.assert(check, { numRuns: 10 })
    const audits = Object.values(
      (await client?.withConnection((asked) => asked.verify({ limitMs: 10_000 }))) ?? {},
    )
    const wrong = audits.map((audit) => (audit && 'value' in audit ? audit.value.wrong : undefined))
    expect(wrong).to.deep.equal([[], [], []])
  })
})
