import { expect } from 'chai'
import { readGateway } from '../../../../../src/admin/declarative/declarative.ts'
import { systemClock } from '../../../../../src/base/clock.ts'
import type { Json, JsonObject } from '../../../../../src/base/json.ts'
import { systemRandom } from '../../../../../src/base/random.ts'
import { GatewayModel } from '../../../../../src/model/model.ts'
import { pluginTypes } from '../../../../../src/node/host/plugins.ts'

describe('the masked errors of a file', () => {
  const model = new GatewayModel({ plugins: pluginTypes([]), clock: systemClock, random: systemRandom })

  /** Returns the message and the hint of each fault. `$V` in the file stands for `value`. */
  async function textsOf(file: JsonObject | string, value = '') {
    const text = typeof file === 'string' ? file : JSON.stringify({ _format_version: '3.0', ...file })
    const bytes = Buffer.from(text)
    const options = { model, environment: { V: value }, fillsAll: true }
    const { errors, warnings, secrets } = await readGateway([{ name: 'kong.json', bytes }], options)
    return [...errors, ...warnings]
      .map((fault) => secrets.maskFault(fault.toJSON()))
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

  it('have no hint that is made from the text of a variable', async () => {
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
