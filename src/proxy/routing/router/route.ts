// A row of the table `routes`, as far as matching and forwarding read it.

/** Unset fields may be missing, null or an empty list. */
export type Route = {
  readonly id: string
  readonly protocols?: readonly string[] | null
  readonly methods?: readonly string[] | null
  /** Names with an optional port; `*` can stand for the first or the last labels. */
  readonly hosts?: readonly string[] | null
  /** Beginnings of the path, and regular expressions, which start with `~`. */
  readonly paths?: readonly string[] | null
  /** Values by name; one that starts with `~*` is a regular expression. */
  readonly headers?: { readonly [name: string]: readonly string[] } | null
  readonly snis?: readonly string[] | null
  /** These two are for routes of connections. */
  readonly sources?: readonly RouteAddress[] | null
  readonly destinations?: readonly RouteAddress[] | null
  readonly regex_priority?: number | null
  /** Takes the place of the conditions above. */
  readonly expression?: string | null
  readonly priority?: number | null
  /** Default: true. */
  readonly https_redirect_status_code?: number | null
  readonly strip_path?: boolean | null
  readonly preserve_host?: boolean | null
  /** Default: true. */
  readonly request_buffering?: boolean | null
  /** Its id. */
  readonly service?: string | null
}

export type RouteAddress = {
  /** An address or a range. */
  readonly ip?: string | null
  readonly port?: number | null
}

/** The fields by which a route chooses its requests. */
export type Attribute = 'methods' | 'hosts' | 'headers' | 'snis' | 'paths' | 'expression'

/** False for routes of connections (tcp, tls, udp, tls_passthrough), which no request can match. */
export function isForRequests({ protocols }: Route): boolean {
  return !protocols || protocols.length === 0 || protocols.some((one) => /^(http|grpc)s?$/.test(one))
}

/** True also for an expression that only has the name of the field in a text, which is harmless. */
export function comparesServerName({ snis, expression }: Route): boolean {
  return Boolean(snis?.length || expression?.includes('tls.sni'))
}

export function isForGrpc({ protocols }: Route): boolean {
  return protocols?.some((one) => one.startsWith('grpc')) ?? false
}
