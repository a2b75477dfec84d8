import { expect } from 'chai'
import { systemRandom } from '../../../src/base/random.ts'
import { accessHandlers, compareAccess } from '../../../src/features/users/access-comparison.ts'
import { describeDifference } from '../../../src/reports/node-messages.ts'
import type { NodeReply } from '../../../src/reports/node-reports.ts'
import { loadConfig } from '../../../src/settings/config.ts'

type Variables = Readonly<Record<string, string>>

const usual = { TROOP_ADMIN_API_TOKENS: 'anna:first,ben:second', TROOP_ADMIN_API_READ_TOKENS: 'oncall:third' }

async function answerOf(env: Variables, params: unknown): Promise<unknown> {
  const { config } = await loadConfig({ env })
  return accessHandlers(() => config).access?.(params)
}

/** Returns the settings in which two nodes differ. */
async function differences(one: Variables, two: Variables): Promise<string[]> {
  const queryAll = async (_: string, params: unknown) =>
    new Map([
      ['one', { value: await answerOf(one, params) }],
      ['two', { value: await answerOf(two, params) }],
    ])
  return (await compareAccess({ queryAll }, systemRandom)).map(({ setting }) => setting)
}

describe('the comparison of access settings', () => {
  const cases: readonly (readonly [claim: string, changed: Variables, settings: readonly string[]])[] = [
    ['ignores order and repetition', { TROOP_ADMIN_API_TOKENS: 'ben:second,anna:first,ben:second' }, []],
    [
      'counts admin_api_token among admin_api_tokens',
      { TROOP_ADMIN_API_TOKEN: 'ben:second', TROOP_ADMIN_API_TOKENS: 'anna:first' },
      [],
    ],
    ['ignores the origins', { TROOP_ADMIN_API_ORIGINS: 'https://two.example.com' }, []],
    [
      'leaves out a node without an Admin API',
      { TROOP_ADMIN_LISTEN: 'off', TROOP_ADMIN_API_TOKENS: 'other' },
      [],
    ],
    ['finds another secret', { TROOP_ADMIN_API_TOKENS: 'anna:first,ben:other' }, ['admin_api_tokens']],
    ['finds another name', { TROOP_ADMIN_API_TOKENS: 'anna:first,carl:second' }, ['admin_api_tokens']],
    [
      'finds other rights',
      { TROOP_ADMIN_API_TOKENS: 'anna:first', TROOP_ADMIN_API_READ_TOKENS: 'oncall:third,ben:second' },
      ['admin_api_tokens', 'admin_api_read_tokens'],
    ],
    ['finds admin_api_insecure', { TROOP_ADMIN_API_INSECURE: 'true' }, ['admin_api_insecure']],
    ['finds enforce_rbac', { TROOP_ENFORCE_RBAC: 'on' }, ['enforce_rbac']],
  ]
  for (const [claim, changed, settings] of cases)
    it(claim, async () => expect(await differences(usual, { ...usual, ...changed })).to.deep.equal(settings))

  it('compares the sign-in, except for its redirect_uri and the order of its roles', async () => {
    const withUsers = { ...usual, TROOP_ENFORCE_RBAC: 'on' }
    const conf = {
      issuer: 'https://id.example.com',
      client_id: 'troop',
      redirect_uri: 'https://one.example.com/',
      roles: { ops: 'admin', dev: 'read-only' },
    }
    const signIn = (changed: object) => ({
      ...withUsers,
      TROOP_ADMIN_GUI_AUTH: 'openid-connect',
      TROOP_ADMIN_GUI_AUTH_CONF: JSON.stringify({ ...conf, ...changed }),
    })
    const alike = { redirect_uri: 'https://two.example.com/', roles: { dev: 'read-only', ops: 'admin' } }
    expect(await differences(signIn({}), signIn(alike))).to.deep.equal([])
    expect(await differences(signIn({}), withUsers)).to.deep.equal(['admin_gui_auth'])
    for (const changed of [{ roles: { ops: 'admin', dev: 'admin' } }, { client_secret: 'new' }])
      expect(await differences(signIn({}), signIn(changed))).to.deep.equal(['admin_gui_auth_conf'])
  })

  it('distinguishes an empty token file from no token', async () => {
    expect(await differences({}, { TROOP_ADMIN_API_TOKENS_FILE: '/dev/null' })).to.deep.equal([
      'admin_api_tokens',
    ])
  })

  it('replies with different digests for another salt, and without a token', async () => {
    const [one, two] = [await answerOf(usual, { salt: 'a' }), await answerOf(usual, { salt: 'b' })]
    expect(one).to.not.deep.equal(two)
    expect(JSON.stringify(one)).to.not.match(/first|second|third/)
  })

  it('returns only names, without nodes that do not reply or do not know a setting', async () => {
    const replies = new Map<string, NodeReply>([
      ['a', { value: { tokens: '1', later: '1' } }],
      ['c', { value: { tokens: '2' } }],
      ['b', { value: { tokens: '2' } }],
      ['silent', { error: 'it does not answer' }],
      ['odd', { value: 7 }],
    ])
    expect(await compareAccess({ queryAll: async () => replies }, systemRandom)).to.deep.equal([
      { setting: 'tokens', groups: [['b', 'c'], ['a']] },
    ])
  })

  it('shortens only the largest group in its message', () => {
    const groups = ['abcdef', 'ghijk'].map((hosts) => [...hosts].map((host) => `${host}_10.0.0.1:7946_0a1b`))
    expect(describeDifference({ setting: 'enforce_rbac', groups })).to.equal(
      'enforce_rbac differs between the nodes: one value on a, b, c and 3 more nodes; another on g, h, i, j and k',
    )
  })
})
