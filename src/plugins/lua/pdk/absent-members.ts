// The members of Kong 3.9's PDK that Troop lacks, by the reason. The compatibility check and the manual
// generator read this table.

export const absentMembers: Readonly<Record<string, readonly string[]>> = {
  "Lua cannot access Troop's database": ['kong.core_cache'],
  'Lua does not run during TLS handshakes': [
    'kong.client.tls.disable_http2_alpn',
    'kong.client.tls.disable_session_reuse',
    'kong.client.tls.request_client_certificate',
  ],
  'Lua does not run for TCP connections': ['kong.service.request.disable_tls'],
  "Lua does not run between a request's retries": ['kong.service.set_target_retry_callback'],
  'Lua receives only the events of consumers and credentials': [
    'kong.cluster_events',
    'kong.worker_events.post',
    'kong.worker_events.post_local',
  ],
  'Lua cannot use C objects; set client_certificate or ca_certificates on the service instead': [
    'kong.service.set_tls_cert_key',
    'kong.service.set_tls_verify_store',
  ],
  'Lua has no DNS client; resty.http and resty.redis resolve names themselves': ['kong.dns'],
  'Lua cannot add to the data that the tracing plugins export': ['kong.telemetry', 'kong.tracing'],
  "Lua cannot change the node's log format": ['kong.log.set_format'],
  'Kong calls these internally, for a cache that Troop does not need': [
    'kong.vault.init_worker',
    'kong.vault.warmup',
  ],
}
