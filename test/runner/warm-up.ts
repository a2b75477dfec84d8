// Starts and stops one node, so that Node writes its compile cache. A killed process writes none.

import { removeServers, testDatabase } from '../support/datastore/postgres.ts'
import { NodeProcess } from '../support/node/node-process.ts'

const database = await testDatabase()
const node = await NodeProcess.start(database)
node.signal('SIGTERM')
await node.ended()
await node.remove()
await database.drop()
await removeServers()
