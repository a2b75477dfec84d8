import { Args, Flags } from '@oclif/core'
import { systemClock } from '../src/base/clock.ts'
import { type AdminAccess, adminAtUrl, localAdminOf, postToAdmin } from '../src/cli/admin-client.ts'
import { explainArguments } from '../src/cli/curl.ts'
import { QuestionInvalid } from '../src/cli/errors.ts'
import { explanationLines } from '../src/cli/explain-report.ts'
import { Printer } from '../src/cli/printer.ts'
import { failureLines, readRouteFailures } from '../src/cli/requests/route-failures.ts'
import { loadForRunningNode } from '../src/cli/running-settings.ts'
import { adminFlag, configFlag, jsonFlag, showSecretsFlag, TroopCommand } from '../src/cli/troop-command.ts'
import { widthOf } from '../src/cli/wrap.ts'
import {
  type RequestExplanation,
  type RequestToExplain,
  requestExplanation,
  requestToExplain,
} from '../src/reports/request-explanation.ts'

/** With --exit-code, if no service gets the request. */
const notServedCode = 2

interface Answer {
  readonly told: RequestExplanation
  /** Undefined if the node has no Admin API. */
  readonly admin: AdminAccess | undefined
}

export class Explain extends TroopCommand {
  static override summary = 'Show which route matches a request, and why'
  static override description =
    'The request is not sent and does not count toward rate limits. You can also put "troop explain" ' +
    'in front of a curl command: -X, -H, -d, -F, -T, -G, -u, -A, -b and -I are honored, and other ' +
    'flags are ignored.'
  static override examples = [
    'troop explain https://api.example.com/v1/orders/7',
    'troop explain POST https://api.example.com/v1/orders --consumer acme-mobile',
    'troop explain curl -H "apikey: $KEY" https://api.example.com/v1/orders/7',
  ]
  static override args = {
    method: Args.string({ description: 'HTTP method; defaults to GET' }),
    url: Args.string({ description: 'request URL as a client would send it, including host and path' }),
  }
  static override flags = {
    header: Flags.string({ char: 'H', multiple: true, multipleNonGreedy: true, helpValue: "'name: value'" }),
    data: Flags.string({ char: 'd', helpValue: '<body>' }),
    consumer: Flags.string({
      description: 'treat the request as authenticated by this consumer (name or ID)',
    }),
    from: Flags.string({ helpValue: '<address>', description: 'client IP address; defaults to 127.0.0.1' }),
    'exit-code': Flags.boolean({ description: 'exit with code 2 if the request would not reach a service' }),
    'show-secrets': showSecretsFlag,
    admin: adminFlag,
    config: configFlag,
    json: jsonFlag,
  }
  protected override printer = new Printer(process.stderr, true)

  override async run(): Promise<void> {
    const curl = this.argv.indexOf('curl')
    const words =
      curl < 0 ? this.argv : [...this.argv.slice(0, curl), ...explainArguments(this.argv.slice(curl + 1))]
    this.printsJsonErrors = words.includes('--json')
    const { args, flags } = await this.parse(Explain, words)
    const [method, url] = args.url === undefined ? [undefined, args.method] : [args.method, args.url]
    const { data, consumer, from } = flags
    const question = questionOf({
      method: method?.toUpperCase(),
      url: url && /^https?:/i.test(url) ? url : `http://${url ?? ''}`,
      headers: headersOf(flags.header ?? []),
      body: data,
      consumer,
      from,
      show_secrets: flags['show-secrets'],
    })
    const { told, admin } = flags.admin
      ? {
          told: requestExplanation.parse(await postToAdmin(flags.admin, '/explain', question)),
          admin: adminAtUrl(flags.admin),
        }
      : await this.#askNode(flags.config, question)
    if (flags['exit-code'] && told.outcome !== 'served') process.exitCode = notServedCode
    const nowMs = systemClock.now()
    const route = told.outcome === 'served' && told.route
    // The explanation stands without them, also at a node that cannot list them.
    const failures =
      route && admin ? await readRouteFailures(admin, route.id, nowMs).catch(() => undefined) : undefined
    if (flags.json) return this.printJson({ ...told, ...failures })
    const width = widthOf(process.stdout)
    const warnings = route && failures ? failureLines(failures, route, width, nowMs) : []
    this.printLines(explanationLines(told, { paint: this.output.paint, width, admin: admin?.url, warnings }))
  }

  async #askNode(path: string | undefined, question: RequestToExplain): Promise<Answer> {
    const loaded = await loadForRunningNode({ path })
    const node = await this.findAnyNode(loaded)
    const told = await node.withConnection((client) => client.explain(question))
    return { told, admin: await localAdminOf(node, loaded.config).catch(() => undefined) }
  }
}

/** @throws {QuestionInvalid} */
function questionOf(given: object): RequestToExplain {
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined))
  const { data, error } = requestToExplain.safeParse(set)
  if (data) return data
  throw new QuestionInvalid(
    error.issues.map(({ path, message }) => `${path.join('.')} ${message}`).join(', '),
  )
}

/** Adds what every client sends. As for curl, `name:` removes a header. */
function headersOf(fields: readonly string[]): Record<string, string[]> {
  const headers: Record<string, string[]> = { accept: ['*/*'], 'user-agent': ['curl/8'] }
  const isDefault = new Set(Object.keys(headers))
  for (const field of fields) {
    const [, name = field, value = ''] = /^([^:]*):\s*(.*?)\s*$/s.exec(field) ?? []
    const key = name.toLowerCase()
    if (isDefault.delete(key)) delete headers[key]
    if (value !== '') headers[key] = [...(headers[key] ?? []), value]
  }
  return headers
}
