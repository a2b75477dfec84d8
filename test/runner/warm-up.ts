// Starts and stops one node, so that Node writes its compile cache. A killed process writes none.
// With a commit as its argument, it extracts that release for all tests of the run, and starts a node of it.
// The cache identifies a file by its path, so each further copy of a release would be compiled again.

import { removeServers, testDatabase } from '../support/datastore/postgres.ts'
import { type Launch, NodeProcess } from '../support/node/node-process.ts'
import { extractRelease, hasCommit, sharedDirOf } from '../support/node/released-checkout.ts'

const [commit] = process.argv.slice(2)
if (commit === undefined) await startAndStop({})
else if (await hasCommit(commit)) {
  const checkout = sharedDirOf(commit) as string
  await extractRelease(commit, checkout)
  await startAndStop({ checkout })
}

async function startAndStop(how: Launch): Promise<void> {
  const database = await testDatabase()
  const node = await NodeProcess.prepare(database, {}, how)
  await node.launch()
  node.signal('SIGTERM')
  await node.ended()
  await node.remove()
  await database.drop()
  await removeServers()
}
