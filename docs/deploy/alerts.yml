# Alerting rules for Prometheus. List this file in rule_files, and scrape the nodes as the job "troop".
groups:
- name: troop
  rules:
  - { alert: NodeDown, for: 1m, expr: 'up{job="troop"} == 0' }
  - { alert: PostgresDown, for: 1m, expr: 'troop_datastore_reachable == 0' }
  # The node lacks changes, or cannot confirm that it has all.
  - { alert: NodeOutdated, for: 1m, expr: 'troop_freshness_age_seconds > 10 or troop_log_lag_events > 0' }
  # A worker is full: troop_service_open_requests shows which service holds the requests.
  - { alert: RequestsShed, for: 1m, expr: 'rate(troop_shed_total[5m]) > 0' }
  # Short-lived certificates need less than seven days here.
  - { alert: CertificateEnds, expr: 'troop_certificate_expiry_timestamp_seconds - time() < 7 * 86400' }
  # More than 1 % of the requests fail.
  - { alert: Errors, for: 5m, expr: 'sum(rate(troop_responses_total{status=~"50[0234]"}[5m])) / sum(rate(troop_responses_total[5m])) > 0.01' }

- name: troop-more
  rules:
  # A restore or a failover has undone changes, perhaps the revocation of a key. The node's log names them.
  - { alert: ChangesLost, expr: 'increase(troop_log_lost_changes_total[1h]) > 0' }
  # The change log is being pruned, and undo reaches back less than a week: raise log.keep_events.
  - { alert: HistoryShort, expr: 'time() - troop_log_oldest_timestamp_seconds < 7 * 86400 and increase(troop_log_events_pruned_total[1h]) > 0' }
  # Writes name a node that does not answer: start it, or remove it with troop cluster force-leave.
  - { alert: MemberFailed, for: 2m, expr: 'max by (job) (troop_cluster_members{status="failed"}) > 0' }
  # The node has started without Postgres, and may serve outdated configuration.
  - { alert: NodeOnItsCopy, for: 1m, expr: 'troop_local_copy_resumed == 1' }
  # The node has no complete copy, so it would not start without Postgres: troop status says why.
  - { alert: CopyMissing, for: 15m, expr: 'sum without (state) (troop_local_copy_state{state=~"filling|failed"}) == 1' }
  # A service times out so often that its requests are no longer retried. troop_service_responses_total shows its 504s.
  - { alert: RetriesDenied, for: 5m, expr: 'rate(troop_upstream_retries_denied_total[1m]) > 0' }
  # More clients connect at once than a worker has room for: raise proxy.connections_max and ulimit -n.
  - { alert: ConnectionsRefused, for: 1m, expr: 'rate(troop_refused_total{reason="connections"}[5m]) > 0' }
  # The name servers fail or are slow, so requests may go to addresses that a service no longer has.
  - { alert: NameServersFail, for: 5m, expr: 'rate(troop_dns_lookups_failed_total[2m]) > 0 or rate(troop_dns_stale_answers_total[2m]) > 0' }
  # The node refuses requests because of a stored entity: troop status names it.
  - { alert: RowsClosed, expr: 'troop_closed_rows > 0' }
  # Secrets are stored in clear: somebody has switched the keyring off, or restored a dump from before it.
  - { alert: KeyringInactive, expr: 'troop_keyring_inactive == 1' }
  # limit-conn keeps refusing requests: the service is slow, or its limit is too low.
  - { alert: PlacesShort, for: 5m, expr: 'sum without (reason) (rate(troop_limit_conn_refused_total[5m])) > 0' }
  # The node is cut off from another node, and limit-conn allows only its share: troop cluster reachability names the link.
  - { alert: PlacesShared, expr: 'increase(troop_limit_conn_fallbacks_total[5m]) > 0' }
  # A server that plugins call hangs, and its requests get 503: the node's log names it.
  - { alert: PluginCallsRefused, expr: 'increase(troop_plugin_calls_refused_total[5m]) > 0' }
  # Redis or Postgres fails, and requests pass their limits uncounted.
  - { alert: LimitsOpen, expr: 'increase(troop_plugin_uncounted_requests_total[5m]) > 0' }
  # A receiver of logs, metrics or traces is slow or unreachable: the node's log names it.
  - { alert: RecordsQueued, for: 10m, expr: 'troop_plugin_records_queued > 5000' }
  - { alert: RecordsDropped, expr: 'increase(troop_plugin_records_dropped_total[5m]) > 0' }
  # A custom plugin has forgotten a promise or thrown in a timer: the node's log names it.
  - { alert: PluginErrors, expr: 'increase(troop_plugin_unhandled_errors_total[1h]) > 0' }
  # A plugin blocks a thread that cannot be ended: restart the node.
  - { alert: WorkerHangs, expr: 'troop_workers_hanging > 0' }
  # A plugin crashed or blocked a worker: the node's log names it.
  - { alert: WorkerDied, expr: 'increase(troop_worker_deaths_total[1h]) > 0' }
  # The node is overloaded, or a plugin computes for too long.
  - { alert: EventLoopSlow, for: 5m, expr: 'histogram_quantile(0.99, rate(troop_event_loop_delay_seconds_bucket[5m])) > 0.1' }
  # Bodies that plugins need have used up proxy.body_budget: the Admin UI names the route.
  - { alert: BodiesRefused, expr: 'increase(troop_bodies_over_budget_total{outcome="refused"}[5m]) > 0' }
  # Raise ulimit -n (systemd: LimitNOFILE).
  - { alert: FilesShort, for: 5m, expr: 'troop_open_files / troop_open_files_max > 0.8' }
  # A node has another cluster.encrypt, or a stranger tries to connect.
  - { alert: WrongKey, expr: 'increase(troop_cluster_refused_connections_total{reason="wrong-key"}[1h]) > 0' }
