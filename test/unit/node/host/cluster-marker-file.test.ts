import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { ReceiptFile } from '../../../../src/catalog/local-copy/receipt-file.ts'
import { ClusterMarkerFile } from '../../../../src/node/host/cluster-marker-file.ts'
import { type WorkingDir, workingDirAt } from '../../../../src/node/host/working-dir.ts'
import { noKeys } from '../../../support/permissive-options.ts'

const production = 'postgres host=db port=5432 database=troop user=app schema=gateway'
const node = `${hostname()}_10.0.0.1:7946_0123456789abcdef0123456789abcdef`

describe('the cluster marker in a working directory', () => {
  let dir: WorkingDir

  beforeEach(async () => {
    dir = workingDirAt(await mkdtemp(join(tmpdir(), 'troop-claim-')))
    await writeFile(dir.nameFile, node)
  })
  afterEach(() => rm(dir.path, { recursive: true }))

  const claimAt = (datastore: string) =>
    new ClusterMarkerFile({ role: 'control_plane', working_dir: dir.path }, datastore, noKeys())

  async function writeReceipt(id: string): Promise<void> {
    await mkdir(dir.copyDir)
    const setCopyId = (copy: string | undefined) => writeFile(dir.controlFile, JSON.stringify({ copy }))
    const file = new ReceiptFile(dir.receiptFile, { copyId: undefined, setCopyId }, noKeys())
    await file.write({
      copyId: 'copy',
      stamp: { position: 1, digest: '' },
      registration: { name: node, address: '', life: 1, credentials: { id, secret: '' }, peers: [] },
      writtenAt: 0,
      leaseEndsAt: null,
      circumstances: { 'the address, database, schema or user of Postgres': production },
    })
    file.stop()
  }

  it('is valid for the same database address, with any user', async () => {
    expect(await claimAt(production).read()).to.equal(undefined)
    await claimAt(production).write('one')
    expect(await claimAt(production.replace('=app', '=app 2')).read()).to.deep.equal({ cluster: 'one', node })
    for (const part of ['=db', '=5432', '=troop', '=gateway'])
      expect(await claimAt(production.replace(part, `${part}2`)).read(), part).to.equal(undefined)
  })

  it('is valid for an embedded server on another port, but not in another directory', async () => {
    await claimAt('embedded postgres on port 1 in /a').write('one')
    expect(await claimAt('embedded postgres on port 2 in /a').read()).to.include({ cluster: 'one' })
    expect(await claimAt('embedded postgres on port 1 in /b').read()).to.equal(undefined)
  })

  it('is invalid on a clone with another host name, or without the name of the node', async () => {
    await claimAt(production).write('one')
    await writeFile(dir.nameFile, `other-${node}`)
    expect(await claimAt(production).read()).to.equal(undefined)
    await rm(dir.nameFile)
    expect(await claimAt(production).read()).to.equal(undefined)
  })

  it("comes from an older version's receipt, until the file is written", async () => {
    await writeReceipt('one')
    expect(await claimAt(production).read()).to.deep.equal({ cluster: 'one', node })
    expect(await claimAt(production.replace('=db', '=staging')).read()).to.equal(undefined)
    await claimAt(production).write('two')
    expect(await claimAt(production).read()).to.deep.equal({ cluster: 'two', node })
  })
})
