import { expect } from 'chai'
import { formatListeners } from '../../../src/base/net/listener.ts'
import { loadConfig, maskConfiguration } from '../../../src/settings/config.ts'
import type { ConfigurationInvalid } from '../../../src/settings/errors.ts'
import { listenerSettings, listenersOf } from '../../../src/settings/listeners.ts'
import { environmentName } from '../../../src/settings/settings.ts'

type Settings = Readonly<Record<string, string>>

function load(settings: Settings) {
  const env = Object.fromEntries(
    Object.entries(settings).map(([name, text]) => [environmentName(name), text]),
  )
  return loadConfig({ path: '/dev/null', env, openFilesMax: undefined })
}

function errorsOf(settings: Settings): Promise<string[]> {
  return load(settings).then(
    () => [],
    ({ faults }: ConfigurationInvalid) => faults.map(({ property, reason }) => `${property}: ${reason}`),
  )
}

describe('the settings of listeners', () => {
  it("accept Kong's default, and show it as it was written", async () => {
    const text = '0.0.0.0:8000 reuseport backlog=16384, 0.0.0.0:8443 http2 ssl reuseport backlog=16384'
    const { config } = await load({ proxy_listen: text })
    expect(config.proxy_listen[1]).to.include({ host: '0.0.0.0', port: 8443, ssl: true, backlog: 16384 })
    expect(maskConfiguration(config)).to.include({ proxy_listen: text, proxy_listen_ssl: 'off' })
  })

  const ports: [plain: string, secure: string, open: string][] = [
    ['', '', 'http 8000, https 8443'],
    [':80', '', 'http 80, https 8443'],
    [':80', 'off', 'http 80'],
    [':80, :443 ssl', '', 'http 80, https 443'],
    [':443 ssl', '', 'https 443'],
    [':80, :443 ssl', ':8443', 'http 80, https 443, https 8443'],
    ['off', '', ''],
    ['off', '443 ssl, 444', 'https 443, https 444'],
  ]
  for (const [proxy_listen, proxy_listen_ssl, expected] of ports) {
    it(`open "${expected}" for "${proxy_listen}" and "${proxy_listen_ssl}"`, async () => {
      const { config } = await load({ proxy_listen, proxy_listen_ssl })
      const open = listenersOf(config, listenerSettings.proxy).map(
        ({ ssl, port }) => `${ssl ? 'https' : 'http'} ${port}`,
      )
      expect(open.join(', ')).to.equal(expected)
    })
  }

  it('close both Admin APIs with admin_listen off, unless the Kong 0.8 one is set explicitly', async () => {
    const older = async (settings: Settings) =>
      formatListeners((await load(settings)).config.admin_api_listen ?? [])
    expect(await older({ admin_listen: 'off' })).to.equal('off')
    expect(await older({ admin_listen: 'off', admin_api_listen: '127.0.0.1:9' })).to.equal('127.0.0.1:9')
    expect(await older({ admin_listen: '127.0.0.1:8444 ssl, 127.0.0.1:8001' })).to.equal('off')
  })

  it('need a token if any entry of an Admin API is open to other machines', async () => {
    expect(await errorsOf({ admin_listen: '127.0.0.1:8002, [0:0:0:0:0:0:0:1]:8002' })).to.deep.equal([])
    expect((await errorsOf({ admin_listen: '127.0.0.1:8002, [::]:8444 ssl' })).join()).to.match(
      /^admin_listen: other machines/,
    )
  })

  it('reject an unknown flag, a missing comma, and off among addresses', async () => {
    const faults = await Promise.all(
      [':443 tls', ':80 :81', ':80, off'].map((proxy_listen) => errorsOf({ proxy_listen })),
    )
    expect(faults.flat()).to.deep.equal([
      'proxy_listen: tls is not a listener flag',
      'proxy_listen: :81 is not a listener flag',
      'proxy_listen: off is not a valid "host:port" value',
    ])
  })

  it('let IPv4 and IPv6 share a port, unless [::] takes both', async () => {
    const { config } = await load({ proxy_listen: '0.0.0.0:80, [::]:80, [::]:81' })
    expect(config.proxy_listen.map(({ ipv6Only }) => ipv6Only)).to.deep.equal([undefined, true, undefined])
    expect(await errorsOf({ proxy_listen: '0.0.0.0:80, [::]:80 ipv6only=off' })).to.deep.equal([
      'proxy_listen: lists this port twice',
    ])
    expect(await errorsOf({ proxy_listen: '[::]:8443' })).to.deep.equal([
      'proxy_listen_ssl: is the same port as proxy_listen',
    ])
  })

  it('warn of proxy_protocol without trusted_ips', async () => {
    const proxy_listen = ':80 proxy_protocol'
    expect((await load({ proxy_listen })).warnings[0]?.reason).to.include('trusted_ips is empty')
    expect((await load({ proxy_listen, trusted_ips: '10.0.0.1' })).warnings).to.deep.equal([])
  })

  it('listen for other nodes on IPv6 if that is advertised, and warn otherwise', async () => {
    const advertise = { 'cluster.advertise': '[fd00:0::3]:7946' }
    const { config, warnings } = await load(advertise)
    expect([config.cluster_listen.host, config['cluster.advertise']?.host, warnings]).to.deep.equal([
      '::',
      'fd00::3',
      [],
    ])
    const named = await load({ ...advertise, cluster_listen: '0.0.0.0:7946' })
    expect(named.warnings[0]).to.include({ property: 'cluster_listen', remedy: 'use [::]:7946' })
  })
})
