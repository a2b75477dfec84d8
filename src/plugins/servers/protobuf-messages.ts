// The messages of Go plugin servers, with the field numbers from kong/include/kong/pluginsocket.proto.
import * as pb from './protobuf-codecs.ts'
import { bool, bytes, type Codec, int, json, message, singleField, struct, text } from './protobuf-codecs.ts'

export const command = message(
  {
    names: message({}),
    info: null,
    start: message({ plugin: text, config: text }),
    status: null,
    close: singleField(int),
    begin: message({ instance: int, phase: text }),
  },
  { first: 31 },
)
export const started = message({ status: message({ name: null, id: int }) }, { first: 33 })

const id = message({ id: text })
const strings: [Codec] = [text]
const dated = { id: text, created_at: int }
const consumer = message({ ...dated, username: text, custom_id: text, tags: strings })
const credential = message({ id: text, consumer_id: text })
const named = { ...dated, updated_at: int, name: text }
// biome-ignore format: a table
const route = message({
  ...named, protocols: strings, methods: strings, hosts: strings, paths: strings, headers: null,
  https_redirect_status_code: int, regex_priority: int, strip_path: bool, preserve_host: bool, snis: strings,
  sources: null, destinations: null, tags: strings, service: id,
})
// biome-ignore format: a table
const service = message({
  ...named, retries: int, protocol: text, host: text, port: int, path: text, connect_timeout: int,
  write_timeout: int, read_timeout: int, tags: strings, client_certificate: id,
})
const captures = pb.converted(
  message({ unnamed: strings, named: pb.entriesOf(text) }),
  Object,
  ({ unnamed = [], named = {} }: Record<string, object>) => ({
    unnamed: Array.isArray(unnamed) ? unnamed : groupsOf(unnamed),
    named: Object.entries(named),
  }),
)
/** The Go PDK panics unless it gets both dictionaries. */
const emptyMemoryStats = pb.converted(
  singleField(message({ kong: message({}), cache: message({}) })),
  Object,
  () => ({
    kong: {},
    cache: {},
  }),
)

/** The fields of such a message are the arguments of a call. */
const spread = (fields: pb.Fields) => pb.converted(message(fields), Object.values, Object)
const single = (codec: Codec) => pb.converted(codec, (value) => [value], Object)

/** The first pattern that matches a call's name selects the codec for its arguments. */
const argumentCodecs: readonly [RegExp, Codec][] = [
  [/\.(set|set_ctx|set_header|add_header|set_serialize_value)$/, spread({ key: text, value: json })],
  [/^kong\.log\./, pb.list],
  [/\.set_(headers|query)$/, single(struct)],
  [/\.(get_headers|get_query|set_status)$/, spread({ int })],
  [/\.get_protocol$/, spread({ bool })],
  [/\.set_raw_body$/, spread({ bytes })],
  [/\.exit$/, spread({ status: int, body: bytes, headers: struct })],
  [/\.set_target$/, spread({ host: text, port: int })],
  [/\.load_consumer$/, spread({ id: text, byUsername: bool })],
  [/\.authenticate$/, spread({ consumer, credential })],
]

const resultCodecs: readonly [RegExp, Codec][] = [
  [/\.(get|get_ctx)$/, json],
  [/\.get_(headers|query)$/, struct],
  [/(_port|\.get_status)$/, singleField(int)],
  [/\.(get_http_version|req_start_time)$/, singleField(pb.double)],
  [/\.(is_trusted|set_upstream)$/, singleField(bool)],
  [/\.get_raw_body$/, singleField(bytes)],
  [/_consumer$/, consumer],
  [/\.get_credential$/, credential],
  [/\.get_route$/, route],
  [/\.get_service$/, service],
  [/\.get_uri_captures$/, captures],
  [/\.get_memory_stats$/, emptyMemoryStats],
]

interface CallCodecs {
  readonly args: Codec
  readonly result: Codec
}

const defaultCodecs: CallCodecs = { args: spread({ text }), result: singleField(text) }

/** The PDK has about a hundred calls, but a server can send any name. */
const cachedNamesMax = 256
const codecsByName = new Map<string, CallCodecs>()

export function codecsOf(name: string): CallCodecs {
  const known = codecsByName.get(name)
  if (known) return known
  const find = (codecs: typeof resultCodecs) => codecs.find(([pattern]) => pattern.test(name))?.[1]
  const codecs = {
    args: find(argumentCodecs) ?? defaultCodecs.args,
    result: find(resultCodecs) ?? defaultCodecs.result,
  }
  if (codecsByName.size < cachedNamesMax) codecsByName.set(name, codecs)
  return codecs
}

/** As in Kong, the list omits the full match and ends at an unused group, so that no index shifts. */
function groupsOf(captures: object): unknown[] {
  const groups: unknown[] = []
  while (groups.length + 1 in captures) groups.push(Reflect.get(captures, groups.length + 1))
  return groups
}
