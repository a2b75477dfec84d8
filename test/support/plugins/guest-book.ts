// A custom plugin whose Admin route writes a row.
import { createCredentialTable, credentialFields, defineEntity, definePlugin } from 'troop'

const visit = defineEntity({
  name: 'visits',
  fields: { ...credentialFields, note: { type: 'string' } },
  lookups: [],
})

export default definePlugin({
  name: 'guest-book',
  entities: [visit],
  migrations: { '0001_visits': createCredentialTable('visits', { columns: { note: 'text' } }) },
  phases: {},
  adminRoutes: [
    {
      method: 'post',
      path: '/guest-book',
      summary: 'Notes a visit',
      async handle({ body: { consumer = null } }, { writer }) {
        return { status: 201, body: await writer.insert(visit, { consumer }) }
      },
    },
  ],
})
