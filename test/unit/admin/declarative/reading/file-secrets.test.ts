import { expect } from 'chai'
import { readGateway } from '../../../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../../../src/base/clock.ts'
import type { Json, JsonObject } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { GatewayModel } from '../../../../../src/model/model.ts'
import { pluginTypes } from '../../../../../src/node/host/plugins.ts'
import type { ReportedError } from '../../../../../src/reports/configuration-change.ts'

const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })

describe('the masked errors of a file', () => {
  /** Returns the message and the hint of each error. `$V` in the file stands for `value`. */
  async function textsOf(file: JsonObject | string, value = '') {
    const text = typeof file === 'string' ? file : JSON.stringify({ _format_version: '3.0', ...file })
    const bytes = Buffer.from(text)
    const options = { model, environment: { V: value }, fillsAll: true }
    const { errors, warnings, secrets } = await readGateway([{ name: 'kong.json', bytes }], options)
    return [...errors, ...warnings]
      .map((fault) => secrets.maskError(fault.toJSON()))
      .flatMap(({ message, hint }) => [message, hint])
  }

  const adding = (headers: Json) => ({
    plugins: [{ name: 'request-transformer', config: { add: { headers } } }],
  })

  it('omit a token that is longer than a message', async () => {
    const token = Array.from({ length: 200 }, (_, i) => `hush${i}`).join('')
    for (const written of ['$V', token]) {
      // A space after the colon makes YAML read the header as a map.
      const [message] = await textsOf(adding([{ Authorization: `Bearer ${written}` }]), token)
      expect(message).to.match(/^expected a string, got \{"Authorization":"(Bearer )?\*{6}…$/)
    }
  })

  it('omit the parts of a variable that a parser quotes', async () => {
    const routes = [{ name: 'a', expression: 'http.headers.key == $V' }]
    expect((await textsOf({ routes }, 'hush-0123456789-hush-0123456789'))[0]).to.match(/got \*{6}…$/)
    expect((await textsOf(adding(['Basic $V']), 'hush-0123456789:hush'))[0]).to.equal(
      "'Basic ******' is not a valid header",
    )
  })

  it('have no hint that is derived from the value of a variable', async () => {
    expect((await textsOf(adding('$V'), 'hush,hush'))[1]).to.equal('write ["******"]')
    expect((await textsOf({ services: [{ name: 'a', url: '$V' }] }, 'pass$hush'))[1]).to.equal(null)
    const services = [{ name: 'a', host: 'a.test', port: '$V' }]
    expect((await textsOf({ services }, 'pass$hush'))[1]).to.equal(null)
  })

  it('omit a password that lacks its quotes, but not a short tag or a wildcard host', async () => {
    const withPassword = (password: string) =>
      `_format_version: "3.0"\nconsumers:\n- username: a\n  basicauth_credentials:\n  - username: a\n    password: ${password}`
    for (const password of ['*hush1234', '!hush1234', '!hush!1234', '|hush1234', '>hush1234'])
      expect((await textsOf(withPassword(password))).join(), password)
        .to.include('******')
        .and.not.include('hush')
    for (const word of ['!ENV', '*.example.com'])
      expect((await textsOf(withPassword(word))).join()).to.include(word)
  })

  it('omit a Lua string that lacks its closing quote', async () => {
    const plugins = [{ name: 'pre-function', config: { access: ['local key = "Bearer hush1234'] } }]
    expect((await textsOf({ plugins }))[0]).to.match(/unfinished string near '"\*{6}'$/)
  })
})

describe('the secrets of a file', () => {
  function read(file: JsonObject, environment: Record<string, string> = {}) {
    const bytes = Buffer.from(JSON.stringify({ _format_version: '3.0', ...file }))
    return readGateway([{ name: 'kong.json', bytes }], { model, environment, fillsAll: true })
  }

  it('include each variable, also without its newline, except for short numbers and booleans', async () => {
    const environment = { A: 'eu', B: 'hush\n', C: '1234567', D: '12345678', E: 'true' }
    const { secrets } = await read(
      { consumers: [{ username: 'a', tags: ['$A', '$B', '$C', '$D', '$E'] }] },
      environment,
    )
    expect(secrets.maskText('eu hush 1234567 12345678 true')).to.equal('****** ****** 1234567 ****** true')
  })

  it("are masked in an entity's label only if a variable fills its name, and that name is not a secret field", async () => {
    const file = {
      services: [
        { name: 'shop', host: '$HOST' },
        { name: 'a-$NAME', host: 'a.test' },
      ],
      consumers: [{ username: 'ann', keyauth_credentials: [{ key: '$KEY' }] }],
      upstreams: [{ name: 'pool', targets: [{ target: '$TARGET' }] }],
    }
    const { secrets } = await read(file, { HOST: 'shop', NAME: 'hush', KEY: 'ann', TARGET: 'b.test:80' })
    expect(secrets.maskLabel('shop, a-hush, ann, b.test:80')).to.equal('shop, a-******, ann, ******')
  })

  it('include each field that a variable has filled, even with a number or an empty value, or through the URL', async () => {
    const services = [
      { name: 'a', url: 'http://a.test:$PORT', retries: '$RETRIES', tls_sans: { dnsnames: ['a$EMPTY'] } },
    ]
    const {
      secrets,
      entries: [entry],
    } = await read({ services }, { PORT: '81', RETRIES: '3', EMPTY: '' })
    const paths = ['name', 'port', 'retries', 'read_timeout']
    expect(paths.filter((path) => secrets.isFilled(entry, path, 1))).to.deep.equal(['port', 'retries'])
    expect(secrets.isFilled(undefined, 'retries', 3)).to.equal(false)
  })

  it('include the values and names inside lists and maps that have a variable', async () => {
    const {
      secrets,
      entries: [entry],
    } = await read({ consumers: [{ username: 'a', tags: ['$A', '$B'] }] }, { A: 'hush', B: '0' })
    for (const value of [0, 'a hush', ['a', 'hush'], { a: { b: 'hush' } }, { hush: 1 }])
      expect(secrets.isFilled(entry, 'other', value), JSON.stringify(value)).to.equal(true)
    for (const value of [null, 'a', ['a'], { a: null }])
      expect(secrets.isFilled(entry, 'other', value), JSON.stringify(value)).to.equal(false)
  })

  it("include literal secrets of 8 or more characters in their own entity's errors, but no vault reference", async () => {
    const headers = ['A: hush-one', 'B:1234567', 'C:{vault://env/c}']
    const { secrets } = await read({
      plugins: [{ name: 'request-transformer', config: { add: { headers } } }],
    })
    const message = 'hush-one, 1234567, {vault://env/c}, request-transformer'
    const masked = (entity: string | null) =>
      secrets.maskError({ message, hint: null, entity, field: 'config' } as ReportedError)
    expect(masked('plugin request-transformer')).to.deep.equal({
      message: message.replace('hush-one', '******'),
      hint: null,
      entity: 'plugin request-transformer',
      field: 'config',
    })
    expect(masked(null).message).to.equal(message)
  })
})
