// Adds a unique ID to each request for tracing it across services.
import type { Clock } from '../../../base/clock.ts'
import { memberAt } from '../../../base/json.ts'
import { LazyPart } from '../../../base/logs/record-draft.ts'
import type { Random } from '../../../base/random.ts'
import { described, flag, record, required, text } from '../../../model/fields.ts'
import type { PluginHost } from '../../api/host.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import type { AccessTools } from '../../api/plugin.ts'
import type { LogRecord, PluginRequest } from '../../api/request.ts'
import type { PluginResponse } from '../../api/response.ts'
import { defineShippedPlugin, takesDraft } from '../../api/shipped.ts'
import { spellingIn } from '../../kit/header-spelling.ts'
import { PerRequest } from '../../kit/per-request.ts'
import { correlationHeader } from '../../kit/request-notes.ts'
import { fieldName, forHttp } from '../../kit/schema-fields.ts'

const defaultHeaderName = 'Kong-Request-ID'

export const correlationId = defineShippedPlugin({
  name: 'correlation-id',
  about: { group: 'Change requests and responses', purpose: 'Adds an ID header to each request.' },
  // Runs before authentication, so that rejected requests have an ID, too.
  priority: 100_001,
  traits: { role: 'harmless', plainFields: ['header_name'] },
  streams: 'skips',
  [takesDraft]: () => true,
  foresees: true,
  addsToRecord: true,
  schema: {
    fields: {
      ...forHttp,
      config: record({
        header_name: described(
          text({ default: defaultHeaderName, format: fieldName }),
          'The header that holds the ID.',
        ),
        generator: described(
          text({
            ...required,
            default: 'uuid#counter',
            one_of: ['uuid', 'uuid#counter', 'tracker'],
          }),
          'How IDs are generated. `uuid` is a UUID per request. `uuid#counter` is a UUID per worker thread plus a request number. `tracker` combines the address, port, process, connection, request and time.',
        ),
        echo_downstream: described(flag(false), 'Sends the ID to the client as well.'),
      }),
    },
  },
  open(host) {
    const ids = createIdPhases(host)
    const access: IdPhases['access'] = (request, config, tools) => {
      adoptId(request, config.header_name ?? defaultHeaderName)
      return ids.access(request, config, tools)
    }
    return {
      access,
      headers(response, config, request) {
        // `access` has not run for some responses that the gateway generates itself.
        if (config.echo_downstream && !requestIds.get(request)) access(request, config)
        ids.headers(response, config, request)
      },
      log(record, { header_name }) {
        const { headers } = record.request as { readonly headers: LogRecord }
        const name = (header_name ?? defaultHeaderName).toLowerCase()
        const id = memberAt(headers instanceof LazyPart ? headers.toObject(name) : headers, [name])
        Object.assign(record, { correlation_id: id })
      },
    }
  },
})

interface IdConfig {
  readonly header_name: string | null
  readonly generator: 'uuid' | 'uuid#counter' | 'tracker'
  readonly echo_downstream: boolean
}

/** The service gets the ID under the configured name, even if the client has spelled it with hyphens. */
function adoptId({ headers }: PluginRequest, name: string): void {
  const spelling = spellingIn(headers, name)
  if (spelling !== name) for (const id of headers.all(spelling)) headers.append(name, id)
}

/** IDs that `access` has seen; a client can send several. */
const requestIds = new PerRequest<readonly string[]>()
/** A request that restarts after a configuration change keeps its ID. */
const generatedIds = new PerRequest<string>()

interface IdPhases {
  /** Gives the request an ID unless it has one. */
  access(request: InternalRequest, config: IdConfig, tools?: Pick<AccessTools, 'explain'>): undefined
  headers(response: PluginResponse, config: IdConfig, request: PluginRequest): void
}

/** Returns the phases that are shared by the plugin for routes and the plugin for legacy Kong 0.8 APIs. */
export function createIdPhases(host: PluginHost): IdPhases {
  const generators = {
    uuid: host.random.uuid,
    'uuid#counter': counterOf(host.random),
    tracker: trackerOf(host),
  }
  return {
    access(request, { header_name, generator }, tools) {
      // A dry run (`troop explain`) must not use up a counter value of the real requests.
      const generate = generators[tools?.explain ? 'uuid' : generator]
      const name = header_name ?? defaultHeaderName
      request.keepHeader?.(name)
      correlationHeader.set(request, name)
      if (request.headers.all(name).every((id) => id === '')) {
        const id = generatedIds.get(request.incoming) ?? generate(request)
        generatedIds.set(request.incoming, id)
        request.headers.set(name, id)
      }
      requestIds.set(request, request.headers.all(name))
      return undefined
    },
    headers({ headers }, { header_name, echo_downstream }, request) {
      const name = header_name ?? defaultHeaderName
      const [first, ...others] = requestIds.get(request) ?? []
      if (!echo_downstream || first === undefined) return
      headers.set(name, first)
      for (const id of others) headers.append(name, id)
    },
  }
}

/** Returns `<uuid>#1`, `<uuid>#2` …, with one UUID per worker. */
function counterOf(random: Random): () => string {
  const uuid = random.uuid()
  let requests = 0
  return () => `${uuid}#${++requests}`
}

interface Connection {
  readonly number: number
  requests: number
}

/** Returns `<server address>-<port>-<pid>-<connection>-<request on it>-<seconds since 1970>`. */
function trackerOf({ random, clock }: { random: Random; clock: Clock }): (request: PluginRequest) => string {
  const connections = new PerRequest<Connection>()
  // Start at a random number, because the threads of a process share its pid but count connections
  // separately.
  let opened = Math.floor(random.fraction() * 2 ** 32)
  return ({ incoming }) => {
    const socket: { readonly localAddress?: string } = incoming.connection ?? incoming
    const connection = connections.get(socket) ?? { number: ++opened, requests: 0 }
    connections.set(socket, connection)
    connection.requests++
    const { number, requests } = connection
    const seconds = (clock.now() / 1000).toFixed(3)
    return [socket.localAddress, incoming.localPort, process.pid, number, requests, seconds].join('-')
  }
}
