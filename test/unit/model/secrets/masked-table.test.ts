import { expect } from 'chai'
import { kong08Plugins } from '../../../../src/kong08/plugins/plugins.ts'
import { columnsForReaders, configForReaders } from '../../../../src/model/secrets/masked-table.ts'
import type { TableFields } from '../../../../src/model/tables/define.ts'
import { mask, maskTable } from '../../../../src/model/tables/masks.ts'
import { entitiesOf } from '../../../../src/node/host/plugins.ts'

const text = { type: 'string' } as const

describe('a field table for a read-only token', () => {
  it('shows values that cannot be secret, and strings that are declared as public', () => {
    const fields: TableFields = {
      count: { type: 'number' },
      flag: { type: 'boolean' },
      at: { type: 'timestamp' },
      owner: { type: 'id', references: 'consumers' },
      mode: { ...text, enum: ['a'] },
      usual: { ...text, default: 'a' },
      open: { ...text, secret: false },
    }
    const config = { count: 1, flag: true, at: 2, owner: 'a', mode: 'a', usual: 'a', open: 'a' }
    expect(maskTable(configForReaders(undefined, fields), config)).to.deep.equal(config)
  })

  it("masks other strings and the keys of maps, and keeps a field's own mask", () => {
    const fields: TableFields = {
      usual: { ...text, default: 'a' },
      keys: { type: 'table' },
      own: { ...text, redact: () => 'own' },
    }
    expect(
      maskTable(configForReaders({}, fields), { usual: 'hush', keys: { hush: 1 }, own: 'hush' }),
    ).to.deep.equal({
      usual: mask,
      keys: { [mask]: mask },
      own: 'own',
    })
  })

  it('shows a listed string only at its own path', () => {
    const fields: TableFields = { host: text, redis: { type: 'table', fields: { host: text, user: text } } }
    const shown = configForReaders({ plainFields: ['redis.host', 'user'] }, fields)
    expect(maskTable(shown, { host: 'a', redis: { host: 'b', user: 'c' } })).to.deep.equal({
      host: mask,
      redis: { host: 'b', user: mask },
    })
  })

  it('shows the columns that identify a row in any table, unless they are declared as secret', () => {
    const row = { id: 'a', username: 'b', custom_id: 'c', group: 'd', tags: 'e' }
    const fields = {
      id: text,
      username: text,
      custom_id: text,
      group: text,
      tags: text,
      name: { ...text, secret: true },
      key: text,
    }
    expect(
      maskTable(columnsForReaders({ name: 'badges', fields }), { ...row, name: 'f', key: 'g' }),
    ).to.deep.equal({ ...row, name: mask, key: mask })
  })

  it("shows what identifies Kong 0.8's APIs, issuers, clients and grants, and none of their secrets", () => {
    const grant = { authenticated_userid: 'ann', scope: 'email' }
    for (const [name, shown, secret] of [
      ['apis', { request_host: 'a.test', request_path: '/a' }, {}],
      ['jwt_secrets', { key: 'issuer' }, { secret: mask }],
      ['oauth2_credentials', { client_id: 'app', redirect_uri: 'https://a.test' }, { client_secret: mask }],
      ['oauth2_authorization_codes', { ...grant, redirect_uri: 'https://a.test' }, { code: mask }],
      ['oauth2_tokens', grant, { access_token: mask, refresh_token: mask }],
    ] as const) {
      const { fields = {} } = entitiesOf(kong08Plugins).find((table) => table.name === name) ?? {}
      const hidden = Object.fromEntries(Object.keys(secret).map((column) => [column, 'hush']))
      expect(maskTable(columnsForReaders({ name, fields }), { ...shown, ...hidden })).to.deep.equal({
        ...shown,
        ...secret,
      })
    }
  })
})
