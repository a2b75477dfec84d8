// Authlib, a client library for Python, against the oauth2 plugin for routes.
import { join } from 'node:path'
import { expect } from 'chai'
import { Upstream } from '../../src/testing/upstream.ts'
import { CatalogWriter } from '../support/plugins/writer.ts'
import { requirePython } from '../support/programs/python.ts'
import { runProgram } from '../support/programs/run-program.ts'
import { TestGateway } from '../support/proxy/gateway.ts'
import { ModelSetup, route } from '../support/proxy/models.ts'

describe('oauth2 with a client library', () => {
  it('issues tokens for each grant type, and refreshes them', async function () {
    const python = requirePython(this, 'authlib, requests')
    const upstream = await new Upstream().start()
    const writer = new CatalogWriter()
    const gateway = await new TestGateway({ writer }).start()
    try {
      writer.catalog = gateway.catalog
      const setup = new ModelSetup(route, gateway, upstream)
      const service = gateway.add('services', { host: '127.0.0.1', port: upstream.port }).id as string
      gateway.add('routes', { hosts: ['localhost'], service })
      const consumer = setup.addConsumer('apps').id as string
      const callback = 'https://app.test/back?kept=1'
      const common = { consumer, redirect_uris: [callback] }
      for (const client of [
        { client_id: 'phone', client_type: 'public' },
        { client_id: 'server', client_type: 'confidential', client_secret: 'secret: 100%' },
      ])
        gateway.add('oauth2_credentials', { ...common, ...client })
      const plugin = await setup.add('oauth2', {
        scopes: ['mail'],
        mandatory_scope: true,
        provision_key: 'provision',
        enable_authorization_code: true,
        enable_implicit_grant: true,
        enable_client_credentials: true,
        enable_password_grant: true,
      })
      setup.put('plugins', { ...plugin, route: null, service })
      const url = `https://localhost:${gateway.tlsPort}`
      const results = await runProgram(
        python,
        join(import.meta.dirname, 'programs/oauth2_client.py'),
        url,
        callback,
      )
      const user = Buffer.from('käthe').toString('latin1')
      expect(JSON.parse(results)).deep.equal({
        code: [200, user],
        refresh: [200, user],
        old: 401,
        implicit: [200, user],
        client: [200, null],
        password: [200, user],
      })
    } finally {
      await gateway.stop()
      await upstream.stop()
    }
  })
})
