// A custom plugin that issues rows during requests. A POST gets a ticket, which other requests must show.
import { createCredentialTable, credentialFields, defineEntity, definePlugin, Refusal } from 'troop'

const ticket = defineEntity({
  name: 'tickets',
  fields: { ...credentialFields, code: { type: 'string', unique: true } },
  lookups: [{ prefix: 'tickets', by: ['code'] }],
  issued: true,
})

export default definePlugin({
  name: 'tickets',
  entities: [ticket],
  migrations: {
    '0001_tickets': createCredentialTable('tickets', { columns: { code: 'text' }, unique: ['code'] }),
  },
  open: ({ writer }) => ({
    async access(request, _config, { catalog }) {
      const [code = '', consumer = null] = ['Ticket', 'Holder'].map((name) => request.headers.all(name)[0])
      if (request.method === 'POST') await writer.insert(ticket, { code, consumer })
      else if (!(await catalog.one(ticket, ticket.lookups[0], code))) throw new Refusal(401, 'no such ticket')
      return undefined
    },
  }),
})
