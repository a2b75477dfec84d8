// The functions of the PDK that report on the node and the connection. The expected results and messages are
// those of kong/pdk/, kong/cache/init.lua and kong/tools/timestamp.lua in Kong 3.9.3.
import { createPrivateKey, createPublicKey, hash, sign } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadLuaPlugin } from '../../../../src/plugins/lua/lua.ts'
import { UpstreamTlsContext } from '../../../../src/proxy/outbound/upstream-tls-context.ts'
import { chain, chainKey, rootCertificate, rsaCertificateKey } from '../../../support/network/certificate.ts'
import { LuaGateway } from '../../../support/plugins/lua-gateway.ts'
import { ask } from '../../../support/proxy/raw-http.ts'

/** Lua that runs the request's body, and responds with its results. */
const evaluation = `
  local values = table.pack(select(2, pcall(assert(load(kong.request.get_raw_body())))))
  for i = 1, values.n do values[i] = tostring(values[i]) end
  kong.response.exit(200, table.concat(values, " | "))`

const variables = {
  LUA_TEST_WORD: 'grün',
  LUA_TEST_JSON: '{"id":"7"}',
  LUA_TEST_KEY: rsaCertificateKey,
  TROOP_KEYRING_KEYS: 'secret',
}

describe('the values of the node in Lua @slow', () => {
  let folder: string
  let lua: LuaGateway
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), 'troop-lua-values-'))
    const schema = 'return { name = "eval", fields = { { config = { type = "record", fields = {} } } } }'
    const handler = `
      word_at_load = assert(kong.vault.get("{vault://env/lua-test-word}"))
      return { PRIORITY = 1, access = function() ${evaluation} end }`
    await writeFile(join(folder, 'schema.lua'), schema)
    await writeFile(join(folder, 'handler.lua'), handler)
    Object.assign(process.env, variables)
    lua = await LuaGateway.start({
      plugins: [await loadLuaPlugin(folder, '1')],
      trustedIps: ['10.0.0.0/8'],
      outbound: { tlsContext: new UpstreamTlsContext({ verify: true, authorities: rootCertificate }) },
    })
    lua.gateway.add('vaults', { name: 'env', prefix: 'mine', config: { prefix: 'lua_test_' } })
  })
  afterEach(() => lua.reset())
  after(async () => {
    for (const name of Object.keys(variables)) delete process.env[name]
    await lua?.stop()
    await rm(folder, { recursive: true })
  })

  const run = async (body: string) => (await lua.send('/', [], { method: 'POST', body })).body
  const sendTls = (body: string, tls = {}) =>
    ask(lua.gateway.tlsPort, '/', {
      method: 'POST',
      headers: ['Host', 'test'],
      body,
      tls: { servername: 'test', rejectUnauthorized: false, ...tls },
    })

  const noValue = 'nil | could not get value from external vault (no value found'
  const cases: readonly (readonly [claim: string, code: string, result: string | RegExp])[] = [
    ['reads a vault', 'return kong.vault.get("{vault://env/lua-test-word}") == "grün"', 'true'],
    ['reads a vault while the plugin loads', 'return word_at_load == "grün"', 'true'],
    ['reads a member from a stored vault', 'return kong.vault.get("{vault://mine/json/id}")', '7'],
    ['reports a missing secret', 'return kong.vault.get("{vault://mine/none}")', `${noValue})`],
    [
      'reports a missing vault',
      'return kong.vault.get("{vault://aws/a}")',
      'nil | could not find vault (aws)',
    ],
    ['reports a text that is no reference', 'return kong.vault.get("a")', 'nil | not a reference [a]'],
    [
      'never reads the keyring',
      'return kong.vault.get("{vault://mine/keys?prefix=troop_keyring_}")',
      `${noValue} (references are not allowed to read the keyring))`,
    ],
    [
      'parses references',
      `local r = kong.vault.parse_reference("{vault://env/a/b%20c/key?prefix=x#2}")
       return r.name, r.resource, r.key, r.config.prefix, r.version,
         kong.vault.parse_reference("{vault://env/a/b/}").resource, kong.vault.parse_reference("{vault://env}")`,
      'env | a/b c | key | x | 2 | a/b | nil | reference url is missing path [{vault://env}]',
    ],
    [
      'fills the references of options',
      `local refs = { id = "{vault://mine/json/id}", list = { "{vault://mine/none}" } }
       local options = kong.vault.update { inner = { list = { "old" }, ["$refs"] = refs } }
       return options.inner.id, #options.inner.list[1],
         kong.vault.try(function(filled) return filled.id end, { list = {}, ["$refs"] = refs })`,
      '7 | 0 | 7',
    ],
    [
      'knows the trusted addresses',
      'local is = kong.ip.is_trusted; return is("10.1.2.3"), is("11.0.0.1"), is("word"), is()',
      'true | false | false | false',
    ],
    [
      'hides the vaults from a template',
      'return require("resty.template").process("{{type(kong.vault)}} {{kong.request.get_method()}}")',
      'nil POST',
    ],
    [
      'reports the memory of Lua in each unit',
      `local function used(...)
         return kong.node.get_memory_stats(...).workers_lua_vms[1].http_allocated_gc
       end
       return used() > 1000, used("m"), used("K", 0)`,
      /^true \| \d+\.\d\d MiB \| \d+ KiB$/,
    ],
    ['refuses an unknown unit', 'kong.node.get_memory_stats("V")', /invalid unit 'V'/],
    ['refuses a negative scale', 'kong.node.get_memory_stats("k", -1)', /scale must be equal or greater/],
    ['knows the subsystem', 'return kong.nginx.get_subsystem()', 'http'],
    ["knows the id of a plugin's row", 'return kong.plugin.get_id()', /^00000000-0000-4000/],
    ['refuses a change of the settings', 'kong.configuration.role = 1', /cannot write to configuration$/],
    [
      'refuses an unknown verdict',
      'kong.client.tls.set_client_verify("OK")',
      /unknown client verify value: OK/,
    ],
    ['refuses a text for verification', 'kong.service.set_tls_verify("off")', /argument must be a boolean$/],
    [
      'has no certificate without TLS',
      'return kong.client.tls.get_full_client_certificate_chain()',
      'nil | connection is not TLS or TLS support for Nginx not enabled',
    ],
    [
      'renews a cached value, and keeps it if that fails',
      `local cache = kong.cache
       cache:safe_set("a", 1)
       local first = cache:get("a")
       local value, _, ttl = cache:renew("a", { ttl = 9000 }, function(n) return n end, 2)
       local _, err = cache:renew("a", nil, function() return nil, "away" end)
       return first, value, ttl, err, (cache:get("a"))`,
      '1 | 2 | 9000 | failed to renew key in node cache: away | 2',
    ],
    [
      'loads several cached values',
      `local all = kong.cache:get_bulk { n = 2, "b", nil, tostring, 5, "c", nil, function() return nil, "away" end }
       return unpack(all, 1, all.n)`,
      '5 | nil | 3 | nil | away | nil',
    ],
    [
      'finds the starts of periods from seconds and milliseconds',
      `local of = require("kong.tools.timestamp").get_timestamps
       return of(1700000000.5).second, of(1700000000500).month`,
      `1700000000000 | ${Date.UTC(2023, 10)}`,
    ],
  ]
  for (const [claim, code, result] of cases)
    it(claim, async () => {
      lua.use('eval')
      if (typeof result === 'string') expect(await run(code)).to.equal(result)
      else expect(await run(code)).to.match(result)
    })

  it('lets a snippet read the environment variables that a vault reference can read, and no others', async () => {
    lua.use('eval')
    await lua.add('pre-function', { access: [evaluation] })
    expect(await run('return kong.vault.get("{vault://mine/json/id}")')).to.equal('7')
    expect(await run('return kong.vault.get("{vault://env/troop-keyring-keys}")')).to.contain(
      'references are not allowed to read the keyring',
    )
    expect(await run('return os.getenv')).to.equal('nil')
    expect(await run('return require("resty.template").process("{{type(kong.vault)}}")')).to.equal('nil')
  })

  it('hides the keyring from a snippet that replaces a function of a plugin', async () => {
    lua.use('eval')
    const patch = `local get_path = kong.request.get_path
      kong.request.get_path = function()
        kong.request.get_path = get_path
        return os.getenv("LUA_TEST_WORD"), os.getenv("TROOP_KEYRING_KEYS"), os.getenv("TROOP_KEYRING_KEYS\\0")
      end`
    await lua.add('pre-function', { access: [patch] })
    expect(await run('return kong.request.get_path()')).to.equal('grün | nil | nil')
  })

  it('tells snippets with equal configurations apart by the ids of their rows', async () => {
    const config = { header_filter: ['kong.response.set_header("X-Id", kong.plugin.get_id())'] }
    await lua.add('pre-function', config, {})
    const first = (await lua.send()).headers['x-id']
    await lua.add('pre-function', config)
    expect((await lua.send()).headers['x-id'])
      .to.match(/^00000000-/)
      .and.not.equal(first)
  })

  it('exports a key in each format', async () => {
    lua.use('eval')
    const of = (code: string) =>
      run(`local key = require("resty.openssl.pkey").new([[${rsaCertificateKey}]]); return ${code}`)
    const key = createPublicKey(rsaCertificateKey)
    const der = key.export({ type: 'spki', format: 'der' })
    expect(await of('key:tostring()')).to.equal(key.export({ type: 'spki', format: 'pem' }))
    expect(await of('ngx.encode_base64(key:tostring("public", "DER"))')).to.equal(der.toString('base64'))
    expect(JSON.parse(await of('key:tostring("public", "JWK")'))).to.deep.equal({
      ...key.export({ format: 'jwk' }),
      kid: hash('sha256', der, 'base64url'),
    })
    expect(await of('key:tostring("private", "PEM", true)')).to.equal(
      createPrivateKey(rsaCertificateKey).export({ type: 'pkcs1', format: 'pem' }),
    )
    expect(await of('key:tostring("DER")')).to.contain('can only export private or public key, not DER')
  })

  it('logs with a namespace, and logs deprecations', async () => {
    lua.use('eval')
    await run('kong.log.new("mine").err("a", 1); kong.log.deprecation("b", { after = "2", removal = "3" })')
    expect(lua.gateway.lines.map(({ fields }) => fields.message)).to.include.members([
      '[mine] a1',
      'b (deprecated after 2, scheduled for removal in 3)',
    ])
  })

  it("gives the client's certificates once the handshake requests them", async () => {
    lua.use('eval')
    const code = 'return kong.client.tls.get_full_client_certificate_chain() or "none"'
    const pair = { cert: chain, key: chainKey }
    expect((await sendTls(code, pair)).body).to.equal('none')
    const authority = lua.gateway.add('ca_certificates', { cert: rootCertificate })
    await lua.add('mtls-auth', { ca_certificates: [String(authority.id)] })
    await lua.add('pre-function', { access: [evaluation] })
    expect((await sendTls(code, pair)).body).to.contain(chain.trim())
    const variables =
      'return ngx.var.ssl_client_s_dn, ngx.var.ssl_client_i_dn, ngx.var.ssl_protocol, ngx.var.ssl_cipher'
    expect((await sendTls(variables, pair)).body).to.match(/^CN=localhost \| CN=mid \| TLSv1.3 \| TLS_\w+$/)
  })

  it("appends the client's address to X-Forwarded-For, and has no upstream address before the call", async () => {
    lua.use('eval')
    const body = 'return ngx.var.proxy_add_x_forwarded_for, ngx.var.upstream_addr, ngx.var.server_name'
    const response = await lua.send('/', ['X-Forwarded-For', '192.0.2.1'], { method: 'POST', body })
    expect(response.body).to.equal('192.0.2.1, 127.0.0.1 | nil | kong')
  })

  it('lets a plugin sign with a key from a vault, for a client without a certificate', async () => {
    lua.use('eval')
    const { body } = await sendTls(`
      local certificates, err = kong.client.tls.get_full_client_certificate_chain()
      local key = require("resty.openssl.pkey").new(kong.vault.get("{vault://mine/key}"))
      return certificates, err, ngx.encode_base64(key:sign("claims", "sha256"))`)
    const signature = sign('sha256', Buffer.from('claims'), rsaCertificateKey)
    expect(body).to.equal(`nil | nil | ${signature.toString('base64')}`)
  })

  it("logs a plugin's verification result for the client certificate", async () => {
    const access = ['kong.client.tls.set_client_verify("FAILED:old")']
    await lua.add('pre-function', { access })
    await sendTls('')
    expect((await lua.recordOf()).request).not.to.have.nested.property('tls.client_verify')
    expect(JSON.stringify(lua.gateway.records)).to.contain('"client_verify":"FAILED:old"')
  })

  it("changes the verification of the service's certificate for one request", async () => {
    await using server = createServer({ cert: chain, key: chainKey }, (_, response) => response.end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const code = `
      kong.service.request.set_scheme("https")
      kong.service.set_target("localhost", ${(server.address() as AddressInfo).port})
      assert(kong.service.set_tls_verify(ngx.var.arg_off == nil))
      assert(kong.service.set_tls_verify_depth(tonumber(ngx.var.arg_depth)))`
    await lua.add('pre-function', { access: [code] })
    const statuses: number[] = []
    for (const query of ['depth=1', 'depth=0&off=1', 'depth=0'])
      statuses.push((await lua.send(`/?${query}`)).status)
    expect(statuses, lua.errors.join()).to.deep.equal([200, 200, 502])
  })
})
