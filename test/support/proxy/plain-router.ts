// A reference router that implements "Which route gets a request?" of docs/reference/proxying.md, sentence by
// sentence. It shares no code with the real router.

export interface PlainRoute {
  readonly id: string
  readonly methods?: readonly string[] | null
  readonly hosts?: readonly string[] | null
  readonly paths?: readonly string[] | null
  readonly headers?: Readonly<Record<string, readonly string[]>> | null
  readonly snis?: readonly string[] | null
  readonly regex_priority?: number | null
}

export interface PlainRequest {
  readonly method: string
  readonly host: string
  /** The port of the listener. */
  readonly port: number
  /** The decoded path. */
  readonly path: string
  readonly headers: Readonly<Record<string, readonly string[]>>
  readonly serverName: string | undefined
}

/**
 * Returns the ids of the routes that may get the request: several only where the manual leaves a tie open.
 */
export function routesFor(routes: readonly PlainRoute[], request: PlainRequest): string[] {
  let ways = routes.flatMap((route) => candidatesOf(route, request))
  for (let step = 0; step < 7; step++) {
    const best = Math.max(...ways.map(({ criteria }) => criteria[step] as number))
    ways = ways.filter(({ criteria }) => criteria[step] === best)
  }
  const ids = [...new Set(ways.map(({ route }) => route.id))].sort()
  return ways.some(({ route }) => (route.paths?.length ?? 0) > 1) ? ids : ids.slice(-1)
}

/** A route competes with each of its paths that matches. */
function candidatesOf(route: PlainRoute, request: PlainRequest) {
  const headers = Object.entries(route.headers ?? {})
  const hosts = route.hosts ?? []
  const isMatch =
    isAny(route.methods, (method) => method === request.method) &&
    isAny(hosts, (host) => isHost(host, request)) &&
    isAny(route.snis, (name) => request.serverName === undefined || isName(name, request.serverName)) &&
    headers.every(([name, values]) => hasHeader(name, values, request))
  if (!isMatch) return []
  const attributes = [route.methods, hosts, route.paths, headers, route.snis].filter(
    (one) => one?.length,
  ).length
  const paths = route.paths?.length ? route.paths : ['']
  return paths
    .filter((path) => isPath(path, request.path))
    .map((path) => {
      const isRegex = path.startsWith('~')
      const criteria = [
        attributes >= 4,
        hosts.length > 0 && !hosts.join().includes('*'),
        isRegex,
        attributes,
        headers.length,
        isRegex ? (route.regex_priority ?? 0) : 0,
        isRegex ? 0 : path.length,
      ]
      return { route, criteria: criteria.map(Number) }
    })
}

function isAny(values: readonly string[] | null | undefined, isMatch: (value: string) => boolean): boolean {
  return !values?.length || values.some(isMatch)
}

function isHost(value: string, request: PlainRequest): boolean {
  const [name = '', port] = value.split(':')
  const [sentName = '', sentPort = request.port] = request.host.split(':')
  return isName(name, sentName) && (port === undefined || Number(port) === Number(sentPort))
}

function isName(pattern: string, name: string): boolean {
  const source = pattern.replace(/\.$/, '').replaceAll('.', '\\.').replace('*', '.*')
  return new RegExp(`^${source}$`, 'i').test(name.replace(/\.$/, ''))
}

function isPath(value: string, path: string): boolean {
  return value.startsWith('~') ? regexOf(`^(?:${value.slice(1)})`, '').test(path) : path.startsWith(value)
}

function hasHeader(name: string, values: readonly string[], { headers }: PlainRequest): boolean {
  const key = (text: string) => text.toLowerCase().replaceAll('_', '-')
  const sent = Object.entries(headers).flatMap(([other, lines]) => (key(other) === key(name) ? lines : []))
  const isValue = (value: string, line: string) =>
    value.startsWith('~*')
      ? regexOf(value.slice(2), 'i').test(line)
      : value.toLowerCase() === line.toLowerCase()
  return values.some((value) => sent.some((line) => isValue(value, line)))
}

/** `.` matches any character, and `\w` letters of all scripts. */
function regexOf(source: string, flags: string): RegExp {
  return new RegExp(source.replaceAll('\\w', '[\\p{L}\\d_]'), `su${flags}`)
}
