import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { lineageOf } from '../../../../src/base/node-name.ts'
import { readOwnName, rename } from '../../../../src/node/host/identity.ts'

describe('the name of a node', () => {
  const { hostname } = os
  const id = '0123456789abcdef'.repeat(2)
  let dir: string

  beforeEach(async () => {
    dir = await mkdtemp(join(os.tmpdir(), 'troop-name-'))
  })
  afterEach(async () => {
    os.hostname = hostname
    syncBuiltinESMExports()
    await rm(dir, { recursive: true })
  })

  function nodeOn(host: string, role: 'traditional' | 'data_plane' = 'traditional') {
    os.hostname = () => host
    syncBuiltinESMExports()
    return { role, working_dir: dir }
  }

  for (const [host, role, name, isOwn] of [
    ['gw', 'traditional', `gw_10.0.0.9:7946_${id}`, true],
    ['gw_a_1', 'traditional', `gw_a_1_10.0.0.1:7946_${id}`, true],
    ['gw+1', 'traditional', `gw+1_10.0.0.1:7946_${id}`, true],
    ['gw+1_a', 'data_plane', `gw-1_a_data-plane_${id}`, true],
    ['gw', 'traditional', `gw_a_10.0.0.1:7946_${id}`, false],
    ['gw2', 'data_plane', `gw_data-plane_${id}`, false],
    ['gw', 'traditional', `gw_data-plane_${id}`, false],
    ['gw', 'data_plane', `gw_10.0.0.1:7946_${id}`, false],
    ['gw', 'traditional', 'by-hand', false],
  ] as const) {
    it(`${isOwn ? 'keeps' : 'drops'} ${name.replace(id, '<id>')} on ${host}, as ${role}`, async () => {
      await writeFile(join(dir, 'node-name'), `${name}\n`)
      expect(await readOwnName(nodeOn(host, role))).to.equal(isOwn ? name : undefined)
    })
  }

  it('is stored, and differs from the previous name except for the lineage part', async () => {
    expect(await readOwnName(nodeOn('gw'))).to.equal(undefined)
    const first = await rename(nodeOn('gw'), '10.0.0.1:7946')
    expect(await readOwnName(nodeOn('gw'))).to.equal(first)
    const second = await rename(nodeOn('gw'), '10.0.0.1:7946')
    expect(second)
      .to.match(/^gw_10\.0\.0\.1:7946_[\da-f]{32}$/)
      .and.not.equal(first)
    expect(lineageOf(second)).to.equal(first.slice(-16))
  })
})
