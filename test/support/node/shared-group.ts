// Three nodes with two workers each, for system tests that need no settings and stop no node. .ci/run
// gives all files that import this one to one process (test/runner/jobs.ts), so the nodes start once.
import { expect } from 'chai'
import { eventually } from '../wait.ts'
import { NodeGroup } from './node-group.ts'
import type { NodeProcess, TestResponse } from './node-process.ts'

const nodeCount = 3

/** The collections of each Admin API that the tests fill. An entity comes before those that it refers to. */
const gatewayPaths = ['/plugins', '/routes', '/services', '/upstreams', '/consumers', '/consumer_groups']
const kong08Paths = ['/plugins', '/apis', '/consumers']

let made: NodeGroup | undefined

after(() => made?.remove())

/**
 * Resolves when all nodes run, see each other and have none of the entities of earlier files. The event log,
 * the metrics and the output of the nodes remain. Call it in `before`, and do not remove the group.
 */
export async function sharedGroup(): Promise<NodeGroup> {
  made ??= await NodeGroup.make()
  const group = made
  await group.revive()
  while (group.nodes.length < nodeCount) await group.start({ workers: 2 })
  for (const node of group.nodes)
    await eventually(async () =>
      expect((await node.ask('GET', '/cluster?status=alive')).body.total).to.equal(nodeCount),
    )

  const [writer] = group.nodes as [NodeProcess]
  for (const path of gatewayPaths) await deleteAll(path, writer.askGateway.bind(writer))
  for (const path of kong08Paths) await deleteAll(path, writer.ask.bind(writer))
  group.upstream.answer = undefined
  return group
}

async function deleteAll(
  path: string,
  ask: (method: string, path: string) => Promise<TestResponse>,
): Promise<void> {
  for (;;) {
    const { data } = (await ask('GET', path)).body
    if (data.length === 0) return
    for (const { id } of data) {
      const { status, headers, text } = await ask('DELETE', `${path}/${id}`)
      expect([status, headers.get('x-troop-applied')], text).to.deep.equal([204, `${nodeCount}/${nodeCount}`])
    }
  }
}
