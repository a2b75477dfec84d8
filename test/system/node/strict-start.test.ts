// The setting strict_start together with the local copy. cli.test.ts has the starts without a copy.

import { join } from 'node:path'
import { expect } from 'chai'
import { describeError } from '../../../src/base/errors.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { noKeys } from '../../support/permissive-options.ts'
import { until } from '../../support/wait.ts'

describe('a strict start without Postgres', () => {
  let server: TestServer
  let node: NodeProcess

  after(async () => {
    await node?.remove()
    await server?.remove()
  })

  it('reads the local copy, fails if it uses a missing plugin, and leaves the copy usable', async () => {
    server = await testServer()
    const database = await server.database()
    await database.query(`insert into gateway_plugins (name, protocols) values ('gone', '["http"]')`)
    node = await NodeProcess.start(database)
    const { receiptFile, controlFile } = workingDirAt(join(node.dir, 'work'))
    await until(async () =>
      Boolean((await readReceipt(receiptFile, await readCopyId(controlFile), noKeys()))?.leaseEndsAt),
    )
    node.signal('SIGKILL')
    await node.ended()
    await server.stop()

    await node.configure({ strict_start: true })
    expect(await node.launch().catch(describeError)).to.include(
      'has not been enabled in the configuration: gone',
    )
    await node.configure({})
    await node.launch()
    expect((await node.askGateway('GET', '/health')).body).to.include({ degraded: true })
  })
})
