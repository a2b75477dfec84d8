// Waits for nodes to recover from an outage. It only reads, so a test can then write once and expect success.

import { join } from 'node:path'
import { expect } from 'chai'
import { copyHeader } from '../../../src/admin/server/copy-reads.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { workingDirAt } from '../../../src/node/host/working-dir.ts'
import { noKeys } from '../permissive-options.ts'
import { eventually } from '../wait.ts'
import type { HeaderValues, NodeProcess } from './node-process.ts'

export type QueriedNode = Pick<NodeProcess, 'askGateway' | 'dir'>

/** Waits until a read through `node` comes from the datastore, and the node reports no datastore failure. */
export function untilDatastoreResponds(node: QueriedNode, headers?: HeaderValues): Promise<void> {
  return eventually(async () => {
    const read = await node.askGateway('GET', '/consumers?size=1', undefined, headers)
    expect(read.status, read.text).to.equal(200)
    expect(read.headers.get(copyHeader), copyHeader).to.equal(null)
    const { datastore } = (await node.askGateway('GET', '/health')).body
    expect(datastore, JSON.stringify(datastore)).to.deep.equal({ reachable: true })
  })
}

/** Waits until a write through any of `nodes` would count all of them. They must keep local copies. */
export async function untilAllNodesCounted(
  nodes: readonly QueriedNode[],
  headers?: HeaderValues,
): Promise<void> {
  for (const node of nodes) await untilDatastoreResponds(node, headers)
  await eventually(async () => {
    for (const node of nodes) {
      await expectRegistered(node, headers)
      const { body, text } = await node.askGateway('GET', '/cluster?status=alive', undefined, headers)
      const current = body.data.filter(({ answers, lag }: JsonObject) => answers && lag === 0)
      expect(current.length, text).to.equal(nodes.length)
    }
  })
}

/**
 * After a restore, a node loads all rows and registers again. In between, its receipt (the on-disk record of
 * what it has acknowledged) has no lease, and an older receipt has another digest.
 */
async function expectRegistered(node: QueriedNode, headers?: HeaderValues): Promise<void> {
  const { digest } = (await node.askGateway('GET', '/cluster/positions', undefined, headers)).body
  const { receiptFile, controlFile } = workingDirAt(join(node.dir, 'work'))
  const receipt = await readReceipt(receiptFile, await readCopyId(controlFile), noKeys())
  expect(receipt?.stamp.digest, `the digest in ${receiptFile}`).to.equal(digest)
  expect(receipt?.leaseEndsAt, `the lease in ${receiptFile}`).to.be.above(0)
}
