// A family is a group of fields whose descriptions differ only in a word from their names, such as the six
// periods of a limit. A form shows each field separately, but the manual explains a family once.

const families: readonly (readonly [paths: RegExp, meaning: string])[] = [
  [
    /^(limits\.<name>\.)?(second|minute|hour|day|month|year)$/,
    'The limit per calendar period (UTC). At least one period must have a limit.',
  ],
  [/^remove\.(headers|querystring|body|json)$/, 'The names to remove.'],
  [/^rename\.(headers|querystring|body|json)$/, 'The names to rename, each as `old:new`.'],
  [/^replace\.(headers|querystring|body|json)$/, 'Values to replace if they exist, each as `name:value`.'],
  [/^add\.(headers|querystring|body|json)$/, 'Values to add if they are missing, each as `name:value`.'],
  [
    /^append\.(headers|querystring|body|json)$/,
    'Values to append to any existing ones, each as `name:value`.',
  ],
  [
    /^(replace|add|append)\.json_types$/,
    'The type of each value in `json`, in the same order. A value without a type is a string.',
  ],
  [
    /^hash_(on|fallback)_(header|query_arg|uri_capture)$/,
    'The name of the header, query parameter or regular expression capture group that `hash_on` or `hash_fallback` uses.',
  ],
  [
    /^healthchecks\.active\.unhealthy\.(tcp_failures|timeouts|http_failures)$/,
    'The number of probes with a connection failure, timeout or failure status after which a target is unhealthy. Set to 0 to ignore that type of failure.',
  ],
  [
    /^healthchecks\.passive\.unhealthy\.(tcp_failures|timeouts|http_failures)$/,
    'The number of requests with a connection failure, timeout or failure status after which a target is unhealthy. Set to 0 to ignore that type of failure.',
  ],
  [
    /^(successful|client_errors|server_errors)_severity$/,
    'The severity of requests with a status below 400, from 400 to 499, and of 500 or higher, respectively.',
  ],
  [/^response_headers\.(age|X-Cache-Status|X-Cache-Key)$/, 'Sends this header to clients.'],
  [
    /^key_in_(header|query)$/,
    'Whether to look for the key in the headers and in the query string, respectively.',
  ],
  [/^redis\.(username|password)$/, 'The Redis credentials.'],
  [/^(sources|destinations)\[\]\.ip$/, 'An IP address or a range in CIDR notation.'],
  [/^(sources|destinations)\[\]\.port$/, 'A port number.'],
  [
    /^(sources|destinations)$/,
    'The client addresses and gateway addresses to match. These apply only to `tcp`, `tls` and `tls_passthrough`.',
  ],
  [
    /^healthchecks\.active\.(un)?healthy\.interval$/,
    'Seconds between probes of a target in that state. Set to 0 to disable these probes.',
  ],
  [
    /^authorization_query_args_(names|values)$/,
    'Additional sign-in parameters, and their values in the same order.',
  ],
  [
    /^upstream_headers_(claims|names)$/,
    'The claims to send to the service, and their header names in the same order.',
  ],
  [
    /^(rewrite|access|header_filter|body_filter|log)$/,
    'Lua code that runs in this [phase](../lua.md#phases).',
  ],
  [/^pem\.(private|public)_key$/, 'The private and public keys in PEM format.'],
  [
    /^enable_(authorization_code|implicit_grant|client_credentials|password_grant)$/,
    'Enables this grant. At least one grant must be enabled.',
  ],
  [
    /^validate_request_(uri|query|header)_params$/,
    'Checks path parameters, query parameters, and header and cookie parameters, respectively.',
  ],
  [
    /^(query|header)_parameter_check$/,
    'Rejects query parameters or headers that the operation does not declare.',
  ],
  [/^static_tags\[\]\.(name|value)$/, 'The name and value of the tag.'],
]

/** Returns undefined for a field that is in no family. */
export function familyMeaning(path: string): string | undefined {
  return families.find(([paths]) => paths.test(path))?.[1]
}
