// The error codes that need no row in docs/reference/errors.md, because their message or a row for a response
// explains them. Each new code goes here or into that page, and a released code never changes.

const bySubject: Readonly<Record<string, string>> = {
  Configuration: `configuration-missing configuration-unparsable configuration-invalid trusted-ips
    certificate-unusable admin-exposed`,
  'Start and stop': `working-dir-unusable links-missing lock-failed node-running node-elsewhere
    node-waits port-taken listen-failed could-not-start start-interrupted
    wait-interrupted would-not-stop worker-failed`,
  'A stored entity that the node cannot run': 'row-unusable',
  Plugins: `plugin-missing plugin-unavailable plugin-not-installed plugin-broken plugin-failed lookups-changed
    name-refused would-overwrite nothing-to-test`,
  Commands: `not-running not-serving kong-command-refused no-answer question-invalid
    admin-failed control-refused control-unknown node-unknown users-off
    node-ambiguous user-exists user-unknown key-id-invalid rpc-busy audit-timeout request-unknown stream-ended
    log-unreadable nothing-judged`,
  'Files that describe a gateway': `file-invalid file-missing file-not-written files-refused not-supported
    not-in-file host-suspicious path-literal not-filled value-doubtful stricter-check unverified-tls outside-tags
    expiry-passed expiry-not-in-file budget-loosened rows-left-out`,
  Postgres: `datastore-error datastore-too-new migration-failed postgres-too-old
    embedded-postgres-failed no-embedded-postgres`,
  'The import from Kong': 'kong-not-found kong-unreadable kong-import-refused gateway-not-empty',
  Changes: `invalid refused already-exists does-not-exist still-referenced nodes-too-old nodes-lack-memory
    user-revoked activation-refused sealed-input row-unopened outcome-unknown`,
  'Other nodes': `key-invalid key-configured key-replaced peer-untrusted hello-refused name-taken
    loopback-advertised`,
  'Lua and hybrid mode': 'lua-syntax lua-failed link-failed needs-postgres write-refused',
  History: 'past-unknown subject-unknown',
  'Outages, which the page explains by the responses and warnings that they cause':
    'datastore-away write-failed unknown copy-unusable other-history link-lost',
  'Responses that the page explains by their message': `body-budget not-fresh position-not-reached path-ambiguous upstream-invalid
    upstream-unavailable upstream-timeout`,
  'A reason of a failed attempt, which the page lists with the other reasons': 'status',
  'A load or a change was overtaken, or the node starts or stops; nobody has to act':
    'load-abandoned load-overtaken not-reached transport-stopped',
}

export const selfExplainingCodes = Object.values(bySubject).flatMap((codes) => codes.split(/\s+/))
