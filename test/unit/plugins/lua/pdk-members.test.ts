import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { warnOfLua } from '../../../../src/plugins/lua/check/source-check.ts'
import { LuaThread } from '../../../../src/plugins/lua/pdk/lua-thread.ts'
import { luaOptions } from '../../../support/plugins/lua-gateway.ts'

/** From kong/pdk/ and kong/cache/init.lua of Kong 3.9.3. */
const tablesOfKong = {
  kong: 'cluster_events configuration core_cache db dns version version_num worker_events ctx',
  'kong.cache': 'get get_bulk invalidate invalidate_local probe purge renew safe_set',
  'kong.client': `authenticate get_consumer get_credential get_forwarded_ip get_forwarded_port get_ip get_port
    get_protocol load_consumer`,
  'kong.client.tls': `disable_http2_alpn disable_session_reuse get_full_client_certificate_chain
    request_client_certificate set_client_verify`,
  'kong.cluster': 'get_id',
  'kong.configuration': 'remove_sensitive',
  'kong.ip': 'is_trusted',
  'kong.log': `alert crit debug deprecation emerg err info inspect inspect.off inspect.on new notice serialize
    set_format set_serialize_value warn`,
  'kong.nginx': 'get_statistics get_subsystem',
  'kong.node': 'get_hostname get_id get_memory_stats',
  'kong.plugin': 'get_id',
  'kong.request': `get_body get_forwarded_host get_forwarded_path get_forwarded_port get_forwarded_prefix
    get_forwarded_scheme get_header get_headers get_host get_http_version get_method get_path
    get_path_with_query get_port get_query get_query_arg get_raw_body get_raw_path get_raw_query get_scheme
    get_start_time get_uri_captures`,
  'kong.response': `add_header clear_header error exit get_header get_headers get_raw_body get_source
    get_status set_header set_headers set_raw_body set_status`,
  'kong.router': 'get_route get_service',
  'kong.service': `set_retries set_target set_target_retry_callback set_timeouts set_tls_cert_key
    set_tls_verify set_tls_verify_depth set_tls_verify_store set_upstream`,
  'kong.service.request': `add_header clear_header clear_query_arg disable_tls enable_buffering set_body
    set_header set_headers set_method set_path set_query set_raw_body set_raw_query set_scheme`,
  'kong.service.response': 'get_body get_header get_headers get_raw_body get_status',
  'kong.table': 'clear merge new',
  'kong.telemetry': 'log',
  'kong.tracing': `active_span create_span get_root_span get_sampling_decision get_spans init_spans link_span
    new process_span set_active_span set_global_tracer set_should_sample start_span`,
  'kong.vault': 'flush get init_worker is_reference parse_reference try update warmup',
  'kong.worker_events': 'post post_local register',
}

describe("the members of Kong's PDK @slow", () => {
  const host = { logger: silentLogger, clock: systemClock, random: systemRandom }

  for (const [code, modules] of [
    ['a plugin', () => undefined],
    ['a snippet', undefined],
  ] as const)
    it(`exist for ${code}, or the plugin check explains why not`, () => {
      const context = new LuaThread({ ...host, lua: luaOptions() }).context(
        { name: 'a', modules },
        'configure',
      )
      const { runtime } = context
      for (const [table, members] of Object.entries(tablesOfKong))
        for (const name of members.split(/\s+/).map((member) => `${table}.${member}`)) {
          const probe = runtime.compile(`return pcall(function() assert(${name}) end)`, 'probe')
          const [exists] = runtime.callSync(probe, [], context)
          const finding = warnOfLua(`return ${name}`, modules && { hasModule: () => false })
          // A snippet can register a handler, but gets no events.
          const works = exists && (modules || !name.startsWith('kong.worker_events'))
          expect(finding ?? '', name).to.match(works ? /^$/ : /^Troop does not support [\w. ]+: \w/)
        }
    })

  it('report a setting that kong.configuration lacks', () => {
    expect(warnOfLua('return kong.configuration.role, kong.configuration.pg_password')).to.equal(
      'Troop does not support kong.configuration.pg_password',
    )
  })
})
