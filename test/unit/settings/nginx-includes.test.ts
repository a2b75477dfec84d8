import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import { loadConfigWithErrors } from '../../../src/settings/config.ts'
import type { ConfigIssue } from '../../../src/settings/errors.ts'
import { parseLuaVariables } from '../../../src/settings/lua-variables.ts'

describe('nginx directives', () => {
  let dir: string
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), 'troop-includes-'))
  })
  afterEach(() => rm(dir, { recursive: true }))

  async function load(variables: Record<string, string>, memoryLimitBytes = 2 ** 32) {
    const env = { TROOP_KONG_ENV: 'true', TROOP_WORKERS: '1', KONG_PREFIX: dir, ...variables }
    const { config, faults, warnings } = await loadConfigWithErrors({
      path: '/dev/null',
      env,
      memoryLimitBytes,
    })
    const describe = ({ place, property, reason, remedy }: ConfigIssue) =>
      `${place ?? ''} ${property}: ${reason}; ${remedy}`.replaceAll(`${dir}/`, '').trim()
    const constants = Object.fromEntries(parseLuaVariables(config['lua.variables']))
    return { config, constants, faults: faults.map(describe), warnings: warnings.map(describe).join('\n') }
  }
  async function include(content: string | Buffer, block = 'PROXY', others = {}) {
    await writeFile(join(dir, 'a.conf'), content)
    return load({ [`KONG_NGINX_${block}_INCLUDE`]: 'a.conf', ...others })
  }

  const clean = `# Größen
client_max_body_size "5m"; # a comment; deny all;
set $session_secret
    'a#b; c+/\\'=';
set $region eu#1;
lua_shared_dict a 1m; lua_shared_dict b 2m;
map $a $b { default 1; "x}" 2; }
map $a $c { default 1; }
types { text/html html; }
proxy_next_upstream error
  timeout;
`
  const saved = {
    'as UTF-8': clean,
    'with a BOM and CRLF': `\ufeff${clean.replaceAll('\n', '\r\n')}`,
    'with CR, tabs and capitals': clean
      .replaceAll('\n', '\r')
      .replace('client_max_body_size ', 'Client_Max_Body_Size\t'),
    'as UTF-16': Buffer.from(`\ufeff${clean}`, 'utf16le'),
    'as Latin-1': Buffer.from(clean, 'latin1'),
  }
  for (const [how, content] of Object.entries(saved))
    it(`are read from an included file ${how}`, async () => {
      const { config, constants, faults, warnings } = await include(content)
      expect([faults, warnings]).to.deep.equal([[], ''])
      expect(config).to.deep.include({ 'proxy.body_max': 5 * 2 ** 20, 'lua.shared_dicts': ['a 1m', 'b 2m'] })
      expect(constants).to.deep.equal({ session_secret: "a#b; c+/'=", region: 'eu#1' })
    })

  for (const [content, fault, block] of [
    ['sendfile on;\n\ndeny all;', /^a.conf:3 KONG_NGINX_PROXY_DENY: .*may restrict access/],
    ['\nlocation /a {\n deny all;\n}', /^a.conf:2 .*has a block/],
    ['stream { server { listen 1; } }', /^a.conf:1 .*has a block/, 'MAIN'],
    ['map $a $b { a { deny all; } }', /^a.conf:1 .*has a block/],
    ['map $a $b {\n default 1;', /^a.conf:1 .*does not end/],
    ['gzip on;\ninclude b.conf;', /^a.conf:2 .*nested include/],
    ['gzip on;\ninternal;', /^a.conf:2 .*without a value/],
    ['gzip on;\ndeny all', /^a.conf:2 .*does not end/],
    ['\nset $a "hunter2;\ndeny all;', /^a.conf:2 .*quote that is not closed/],
    ['\nsendfile on\ndeny all;', /^a.conf:2 .*lacks a semicolon/],
    ['set $a 1\ndeny all;', /^a.conf:1 .*lacks a semicolon/],
    ['ssl_client_certificate a.conf ssl_verify_client on;', /^a.conf:1 .*lacks a semicolon/],
    ['gzip on; }', /^a.conf:1 .*has no directive/],
    [Buffer.from('\nset $a hunter2ö;', 'latin1'), /^a.conf:2 .*UTF-8/],
    ['client_max_body_size 1k;\nclient_max_body_size 0;', /^a.conf:1 .*is set again in a.conf:2/],
    ['auth_basic off;\nauth_basic closed;', /^a.conf:1 .*is set again in a.conf:2/],
    ['add_header X-Frame-Options DENY;', /response-transformer/],
    ['proxy_set_header Authorization hunter2;', /request-transformer/],
    ['ssl_verify_client on;', /^a.conf:1 .*only for HTTPS requests to the proxy/, 'HTTP'],
    ['ssl_verify_client on;', /only for HTTPS requests to the proxy/, 'ADMIN'],
    ['ssl_verify_client optional;', /ssl_client_certificate: is required/],
    ['ssl_verify_client optional_no_ca; ssl_crl a.conf;', /KONG_NGINX_PROXY_SSL_CRL/],
    ['ssl_verify_client optional_no_ca; ssl_trusted_certificate a.conf;', /append them/],
    ['ssl_verify_client on;\nssl_client_certificate b.pem;', /^a.conf:2 .*no such file/],
  ] as const)
    it(`prevent startup in ${block ?? 'PROXY'}: ${JSON.stringify(String(content))}`, async () => {
      const { faults } = await include(content, block)
      expect(faults).to.have.length(1)
      expect(faults[0]).to.match(fault).and.not.include('hunter2')
    })

  it('are read from the files of patterns in sorted order, and join those of variables', async () => {
    await mkdir(join(dir, 'conf.d'))
    for (const name of ['b', 'c', 'a'])
      await writeFile(join(dir, `conf.d/${name}.conf`), `set $last ${name};`)
    const { constants, faults } = await load({
      KONG_NGINX_PROXY_INCLUDE: 'conf.d/*.conf; include none/*.conf; include /dev/null',
      KONG_NGINX_PROXY_SET: '$First 1; set $last 0',
      KONG_NGINX_LOCATION_SET: '$inner ""',
    })
    expect([faults, constants]).to.deep.equal([[], { first: '1', last: 'c', inner: '' }])
  })

  it('may come from a pattern without matches, but not from a missing file', async () => {
    const { faults, warnings } = await load({ KONG_NGINX_HTTP_INCLUDE: '*.conf' })
    expect([faults, warnings.includes('includes no directives')]).to.deep.equal([[], true])
    expect((await load({ KONG_NGINX_HTTP_INCLUDE: 'a.conf' })).faults[0]).to.match(/^a.conf .*no such file/)
    expect((await load({ KONG_NGINX_STREAM_INCLUDE: 'a.conf' })).faults).to.deep.equal([])
  })

  it('are not dropped behind one that a setting of Troop overrides', async () => {
    const { faults } = await load({ KONG_NGINX_PROXY_SET: '$a 1; deny all', TROOP_LUA_VARIABLES: 'a=2' })
    expect(faults[0]).to.include('may restrict access')
  })

  it('are not dropped inside another variable if they restrict client certificates', async () => {
    const env = { KONG_NGINX_PROXY_SENDFILE: 'on; ssl_verify_depth 0' }
    expect((await load(env)).faults).to.deep.equal([])
    const { faults } = await load({ ...env, TROOP_SSL_VERIFY_CLIENT: 'optional_no_ca' })
    expect(faults[0]).to.include('its own variable')
  })

  it('do not prevent startup with values that have no effect', async () => {
    const { faults } = await include('access_log a; access_log b;', 'PROXY', {
      KONG_NGINX_HTTP_CLIENT_BODY_BUFFER_SIZE: `$\{SIZE}`,
      KONG_NGINX_PROXY_SET: `$\{VARIABLES}`,
      KONG_NGINX_PROXY_SSL_CLIENT_CERTIFICATE: 'missing.pem',
      TROOP_SSL_VERIFY_CLIENT: 'off',
    })
    expect(faults).to.deep.equal([])
  })

  it('turn on client verification, with the authorities of the HTTP block', async () => {
    const { config, faults } = await include('ssl_verify_client on; ssl_verify_depth 2;', 'PROXY', {
      KONG_NGINX_HTTP_SSL_CLIENT_CERTIFICATE: 'a.conf',
    })
    expect(faults).to.deep.equal([])
    expect(config).to.include({
      ssl_verify_client: 'on',
      ssl_verify_depth: 2,
      ssl_client_certificate: join(dir, 'a.conf'),
    })
    expect((await load({ TROOP_SSL_VERIFY_CLIENT: 'true' })).faults[0]).to.include('is required')
  })

  it('set only constants, and warn about the rest without quoting it', async () => {
    for (const rest of [
      '$b hunter2$host',
      '$args hunter2',
      '$session_storage hunter2',
      '$b',
      '$session_secret ""',
      '$session_check_ssi on',
    ]) {
      const { constants, warnings } = await load({ KONG_NGINX_PROXY_SET: `$a 1; set ${rest}` })
      expect(constants).to.deep.equal({ a: '1' })
      expect(warnings).to.include('is partly ignored').and.not.include('hunter2')
    }
  })

  it('raise the limit for bodies, never lower it, and warn if it does not fit', async () => {
    const withBuffer = (size: string, memoryBytes?: number) =>
      load({ KONG_NGINX_HTTP_CLIENT_BODY_BUFFER_SIZE: size }, memoryBytes)
    const limits = await Promise.all(['32M', '8k', 'much'].map((size) => withBuffer(size)))
    expect(limits.map(({ config }) => config['proxy.held_body_max'] / 2 ** 20)).to.deep.equal([32, 8, 8])
    expect(limits.map(({ warnings }) => warnings)).to.deep.equal(['', '', ''])
    const { faults, warnings } = await withBuffer('32m', 256 * 2 ** 20)
    expect([faults, warnings.includes('only 16 MB for bodies')]).to.deep.equal([[], true])
  })

  it('warn about a log file that Troop does not write', async () => {
    const { warnings } = await load({ KONG_NGINX_PROXY_ACCESS_LOG: '/var/log/proxy.log' })
    expect(warnings).to.include('differs from Kong').and.include('proxy.access_log')
  })
})
