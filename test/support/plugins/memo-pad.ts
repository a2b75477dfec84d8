// A custom plugin whose Admin routes insert, update and remove a row with its `Writer`.
import { createCredentialTable, credentialFields, defineEntity, definePlugin } from 'troop'

const memo = defineEntity({
  name: 'memos',
  fields: { ...credentialFields, code: { type: 'string', unique: true }, label: { type: 'string' } },
  lookups: [],
})

const route = { path: '/memo-pad/:code', summary: 'Writes a memo' }

export default definePlugin({
  name: 'memo-pad',
  entities: [memo],
  migrations: {
    '0001_memos': createCredentialTable('memos', {
      columns: { code: 'text', label: 'text' },
      unique: ['code'],
    }),
  },
  phases: {},
  adminRoutes: [
    {
      ...route,
      method: 'post',
      handle: async ({ params, body }, { writer }) => ({
        status: 201,
        body: await writer.insert(memo, { ...params, ...body }),
      }),
    },
    {
      ...route,
      method: 'patch',
      handle: async ({ params, body }, { writer }) => ({
        status: (await writer.update(memo, params, body, { waits: true })) ? 200 : 404,
      }),
    },
    {
      ...route,
      method: 'delete',
      handle: async ({ params }, { writer }) => ({ status: (await writer.remove(memo, params)) ? 204 : 404 }),
    },
  ],
})
