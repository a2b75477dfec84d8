// A custom plugin whose table has a secret column. Its job reports the codes that it can read.
import { createCredentialTable, credentialFields, defineEntity, definePlugin } from 'troop'

const safe = defineEntity({
  name: 'safes',
  fields: { ...credentialFields, code: { type: 'string', unique: true, secret: true } },
  alias: 'code',
  lookups: [],
})

export default definePlugin({
  name: 'safes',
  config: {},
  entities: [safe],
  migrations: {
    '0001_safes': createCredentialTable('safes', { columns: { code: 'text' }, unique: ['code'] }),
  },
  phases: {},
  async backgroundJob(_host, { list, transact, report }) {
    const codeOf = (read: Promise<unknown>) => read.then(JSON.stringify, ({ code }) => code)
    const listed = await codeOf(list(safe))
    const read = await codeOf(transact('safes', (rows) => rows.read(safe, {})))
    report([{ subject: 'safes', count: 1, reason: `the job got ${listed} and ${read}` }])
  },
})
