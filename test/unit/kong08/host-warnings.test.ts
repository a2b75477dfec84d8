import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { PluginShapes } from '../../../src/kong08/admin/plugin-shapes.ts'
import { findWarnings } from '../../../src/kong08/admin/warnings.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { validate } from '../../../src/model/tables/validate.ts'

const shapes = new PluginShapes(kong08Plugins)

function warningsOf(input: JsonObject): string[] {
  const shape = shapes.shapeOf(input)
  return findWarnings(shape.fields, validate(shape, input, { mode: 'create' }, systemRandom))
}

describe('the host of a log receiver or directory', () => {
  const port = { port: 5140 }
  const directory = { ldap_port: 389, base_dn: 'dc=example', attribute: 'uid' }
  for (const [name, attribute, others] of [
    ...(['udp-log', 'tcp-log', 'syslog', 'statsd', 'datadog'] as const).map(
      (name) => [name, 'host', port] as const,
    ),
    ['loggly', 'host', { key: 'a' }] as const,
    ['ldap-auth', 'ldap_host', directory] as const,
  ]) {
    it(`warns of a host with a port or a scheme: ${name}`, () => {
      const warnings = (host: string) => warningsOf({ name, config: { ...others, [attribute]: host } })
      expect(warnings('logs.example.com')).deep.equal([])
      for (const host of ['127.0.0.1:8125', 'udp://127.0.0.1'])
        expect(warnings(host).join()).include(`config.${attribute}: expected only a host name or address`)
    })
  }
})
