// Writes the pages that are generated from code: `npm run docs`. tidy.test.ts fails if one is stale.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Family } from '../../../src/features/metrics/metrics-snapshot.ts'
import { settingsList } from '../../../src/settings/settings.ts'
import type {
  HostileClass,
  HostileRequest,
} from '../../integration/proxy/protocols/hostile/hostile-request.ts'
import { hostileRequests } from '../../integration/proxy/protocols/hostile/hostile-requests.ts'
import { hostileResponses } from '../../integration/proxy/protocols/hostile/hostile-responses.ts'
import { metricGroups } from '../node/metric-groups.ts'
import { readSources, root, type Source } from '../sources.ts'
import { chartSchema } from './chart-schema.ts'
import { contractLines, deviations } from './contract-lines.ts'
import { entitiesPage } from './entity-tables.ts'
import { fillBlock } from './generated-block.ts'
import { kongVariablesPage } from './kong-variables.ts'
import { luaReferencePage } from './lua-reference.ts'
import { pluginPages, pluginsPage, priorityTable } from './plugin-tables.ts'
import { settingSections } from './setting-sections.ts'

export interface GeneratedPage {
  readonly path: string
  make(): string
}

export const generatedPages: readonly GeneratedPage[] = [
  { path: 'docs/reference/configuration.md', make: configurationPage },
  { path: 'docs/deploy/chart/values.schema.json', make: chartSchema },
  { path: 'docs/reference/entities.md', make: entitiesPage },
  { path: 'docs/reference/kong-0.8.md', make: kong08Page },
  {
    path: 'docs/reference/kong-variables.md',
    make: () => kongVariablesPage(readFileSync(join(root, 'docs/reference/kong-variables.md'), 'utf8')),
  },
  { path: 'docs/reference/lua-reference.md', make: luaReferencePage },
  { path: 'docs/reference/metrics.md', make: metricsPage },
  ...pluginPages,
  {
    path: 'docs/reference/plugins.md',
    make: () => pluginsPage(readFileSync(join(root, 'docs/reference/plugins.md'), 'utf8')),
  },
  { path: 'test/contract-coverage.md', make: contractPage },
  { path: 'test/integration/proxy/protocols/hostile/README.md', make: hostilePage },
]

if (import.meta.main) {
  for (const { path, make } of generatedPages) writeFileSync(join(root, path), make())
}

function configurationPage(): string {
  const ignored = settingsList.filter(([, { type }]) => type === 'ignored')
  return `# Configuration

<!-- Made from src/settings/settings.ts by "npm run docs". -->

Settings control how a single node runs: where it listens, how it connects to Postgres, and which limits it enforces. Services, routes and plugins are
[entities](entities.md), not settings. Every setting has a default, so \`troop.yml\` only needs the ones you want to change:

\`\`\`yaml
log_level: warn
postgres:
  host: db.internal    # This page calls it postgres.host.
\`\`\`

\`troop check\` reports all errors, and \`troop check --json\` shows the effective configuration. Each entry below states whether a change takes effect
with \`troop reload\` or requires a restart. [The production setup](../start/production.md#3-configure-the-nodes) has a complete file.

## Where settings come from

1. **Environment:** \`postgres.host\` is \`TROOP_POSTGRES_HOST\`; \`.\` and \`-\` become \`_\`. Empty variables are [mostly ignored](#placeholders-and-references).
2. **File:** the path given with \`-c\`, or else \`TROOP_CONFIG\`, or else \`/etc/troop/troop.yml\`.
3. **[Kong's variables](kong-variables.md)**, with \`kong_env\`.
4. **Defaults.**

If a setting appears in several sources, the first one in this list takes precedence.
Unknown settings and unknown \`TROOP_\` variables are errors, and so are values out of range. Variables that Kubernetes sets for a service named
troop are ignored. \`TROOP_ADMIN_TOKEN\` is not a setting; it holds the token that [commands send](commands.md#which-node-does-a-command-ask).

| Type | Values |
|---|---|
| string | Quote it if it contains \`#\`, \`&\`, \`!\` or \`: \`, as passwords often do. |
| size, duration | \`256MB\`, \`8k\`; \`250ms\`, \`1s\`, \`2m\`, \`1h\`. |
| address | \`host:port\`, or just a port. Port 0 selects a free port. Write IPv6 addresses as \`[::1]:8000\`. [Listeners](listeners.md) accept a list, flags and \`off\`. |
| file, path | \`~/\` is the home directory; other relative paths are resolved against the current directory. For certificates and keys, the \`_text\` variant accepts inline PEM instead of a path. Inline keys are masked in all output. |
| list | A YAML list, or a comma-separated string. \`[]\` is the empty list. |

### Placeholders and references

Troop does not substitute placeholders in settings, so replace them before the node starts.
The following rules apply to \`troop.yml\`, environment variables and secret files:

| The value contains | Result |
|---|---|
| a placeholder such as \`\${TOKEN}\`, \`$(TOKEN)\`, \`{{ token }}\` or \`<no value>\`, or a tag such as \`!vault\` | It is rejected. In an admin token file, that line grants no access. |
| \`$\` or braces within a secret | These characters are part of the secret. A value such as \`$SECRET\` causes a warning, and \`$ADMIN_TOKEN\` and \`prod-\${TOKEN}\` are rejected as tokens. |
| a [reference](vaults.md) such as \`{vault://env/token}\` or \`ci:{vault://fs/token}\` | It is resolved in secret settings and in Kong's variables, at startup and on reload. It is rejected everywhere else, including in \`keyring_keys\` and inside secret files. |
| nothing | The default applies. However, an empty admin token is rejected if it would leave an Admin API unprotected, and so is an empty \`postgres.url\`, \`postgres.host\` or \`KONG_PG_HOST\` that would select the embedded Postgres. |
| a name or quotes without a token, such as \`ci:\` or \`""\` | It is rejected. \`envsubst\` produces such values when a variable is not set. |

For a secret setting, prefer the \`_file\` variant, such as \`postgres.password_file\`, to a vault reference, because an administrator could use the same
reference in a plugin to read the secret. If you reference an environment variable, \`troop reload\` must also run with the same environment as the node.

### Secrets from files

The \`_file\` variant of a secret setting, such as \`postgres.password_file\`, is the path to a file that contains the secret. Set only one of the two
variants. If you change the path, run \`troop reload\`. Trailing newlines are ignored. Save the file as UTF-8, or as UTF-16 with a byte order mark.

A node rereads its secret files every second, so you can rotate a secret without a reload. This also works for a mounted Kubernetes Secret, unless it
uses \`subPath\`. A missing, empty or invalid file prevents startup; a running node keeps the previous secret and logs a warning.
If the file contains a Postgres URL, a new user or password takes effect immediately, but any other change requires a restart.

Admin token files and key files contain one entry per line, or several separated by commas. Empty lines are ignored, and a \`#\` at the start of a
line or after a space begins a comment. \`admin_api_token_file\` holds a single token, which may contain commas.

\`\`\`
# Team payments
deploy:3f9c1b7e5a0d4c62b8e1
gus@example.com: 9d04e6a1c7b35f28d0aa    # until March
\`\`\`

**A node never falls back to previous admin tokens.** An invalid line, such as one with a space in the name, grants no access, but the
other lines still apply. An empty file grants no access, and the Admin APIs still require a token. The same is true if the file is deleted or
becomes unreadable while the node is running. \`troop check\` and the node's log report invalid lines by number, and warn about tokens with fewer than 16 characters.

${settingSections()}
## Settings without effect

Legacy [Kong 0.8](kong-0.8.md) settings are still accepted. \`nginx_working_dir\` is read as \`working_dir\`, \`database: cassandra\` is an error, and these have no
effect: ${ignored.map(([name]) => `\`${name}\``).join(', ')}. \`troop check\` explains why.
`
}

function metricsPage(): string {
  const groups = metricGroups.map(({ title, families }) => {
    const rows = [...Map.groupBy(families, sharedHelp)].map(([help, own]) => {
      const mark = own[0]?.type === 'histogram' ? ' (histogram)' : ''
      return `| ${own.map(familyName).join(', ')}${mark} | ${cell(help)} |`
    })
    return `## ${title}\n\n| Metric | Meaning |\n|---|---|\n${rows.join('\n')}\n`
  })
  return `# Metrics

<!-- Made from src/features by "npm run docs". -->

The Admin API's \`GET /metrics\` endpoint returns one node's metrics in the Prometheus text format. It does not depend on Postgres or on other nodes.
[The guide](../guides/monitoring.md) has a scrape configuration, [alerts](../deploy/alerts.yml) and a [Grafana dashboard](../deploy/dashboard.json).

| Label | Values |
|---|---|
| \`api\`, \`route\`, \`service\` | Name or id. The oldest \`metrics.apis_max\` (200) of each kind have their own series; the others, and removed or renamed ones, are summed as \`other\`. |
| \`level\` | \`workers\`: the caches of all workers, which are checked first. \`node\`: the cache behind them. |
| \`reason\` | The cause of a failure or a refusal. [Errors](errors.md) explains the values for failed upstreams and refused requests. |
| \`thread\` | \`agent\`: the main thread. \`workers\`: all workers together. |

Counters end in \`_total\`. They keep their values when a worker is replaced, and reset when the process restarts.

The tables use a few Troop-specific terms; see the [glossary](glossary.md) for more:

- The *filter* is an in-memory index that lets a node reject unknown credentials, such as a wrong API key, without querying Postgres.
- An *event* is the record of one changed entity in the change log, the table that nodes read to pick up configuration changes.
- A *probe* is a ping between nodes. A node *suspects* another that does not reply to its probe. The suspected node is marked as failed unless it
  *refutes* the suspicion in time.
- A [limit-conn](plugins/limit-conn.md) *slot* allows one open request. The *deciding node* allocates a limit's slots for the whole cluster.

${groups.join('\n')}`
}

/** The page with the priorities of plugins for APIs. */
function kong08Page(): string {
  return fillBlock(
    readFileSync(join(root, 'docs/reference/kong-0.8.md'), 'utf8'),
    'priorities',
    priorityTable(),
  )
}

/** The metrics per API, route and service get the same help text, so that they share a row. */
function sharedHelp({ help }: Pick<Family, 'help'>): string {
  return help.replace(/ per (API|route(?! without)|service)\b/, ' per entity')
}

function familyName({ name, labels }: Pick<Family, 'name' | 'labels'>): string {
  return `\`${name}${labels.length > 0 ? `{${labels.join(',')}}` : ''}\``
}

function contractPage(): string {
  const covered = coverage(readSources('test'))
  const all = contractLines.flatMap(({ from, to }) => range(from, to))
  const known = all.filter((line) => covered.has(line) || line in deviations)
  return `# Contract coverage

<!-- Made from the names of the tests by "npm run docs". -->

Kong 0.8's test suite checks ${all.length} behaviors that a client can observe, and ${known.length} of them are either covered by Troop's tests or intentionally left out.
Each test cites the behaviors that it covers by number, with \`[contract n]\` in its title.

${contractLines.map((group) => contractSection(group, covered)).join('\n')}`
}

function contractSection(
  { from, to, subject }: (typeof contractLines)[number],
  covered: ReadonlyMap<number, readonly string[]>,
): string {
  const lines = range(from, to)
  const missing = lines.filter((line) => !covered.has(line) && !(line in deviations))
  const rows = lines
    .filter((line) => !missing.includes(line))
    .map((line) => `| ${line} | ${covered.get(line)?.join('<br>') ?? `left out: ${deviations[line]}`} |`)
  const table = rows.length === 0 ? '' : `| line | test |\n|---|---|\n${rows.join('\n')}\n\n`
  const rest = missing.length === 0 ? '' : `Not yet: ${inRanges(missing)}.\n`
  return `## ${from === to ? from : `${from}–${to}`} ${subject}\n\n${`${table}${rest}`.trimEnd()}\n`
}

function hostilePage(): string {
  const count = hostileRequests.reduce((sum, { requests }) => sum + requests.length, 0)
  return `# Hostile requests

<!-- Made from test/integration/proxy/protocols/hostile/ by "npm run docs". -->

\`test/integration/proxy/protocols/hostile-requests.test.ts\` sends each of these ${count} requests byte for byte over a connection of its own. Each is an
attack, or a request that servers interpret differently. The upstream parses strictly by RFC 9112 and must receive what
the table says. [Proxying](../../../../../docs/reference/proxying.md#which-requests-are-rejected) has the rules.

*Upstream* is the request line that the upstream receives: \`–\` for none, *broken off* for a request that never completes.
*Connection* is the client's, after the response. \`Host: test\` is left out where it is the only Host.

${hostileRequests.map(hostileSection).join('\n')}
## Invalid responses

\`test/integration/proxy/protocols/hostile-answers.test.ts\` has an upstream send these responses. None of the connections to it is used again.
*cut*: the client's connection closes before the response is complete.

| what | bytes | the client gets |
|---|---|---|
${hostileResponses.map(({ name, bytes, status }) => `| ${cell(name)} | ${bytes === '' ? '–' : inCode(bytes)} | ${status} |`).join('\n')}
`
}

function hostileSection({ title, requests }: HostileClass): string {
  return `## ${title}

| what | bytes | answer | upstream | connection |
|---|---|---|---|---|
${requests.map(hostileLine).join('\n')}
`
}

function hostileLine({ name, bytes, statuses, passed, closes, alternative }: HostileRequest): string {
  const arrived = passed.map(({ line, whole }) => `${inCode(line)}${whole === false ? ' broken off' : ''}`)
  const upstream = arrived.length > 3 ? `${arrived.length} × ${arrived[0]}` : arrived.join(', ') || '–'
  const answers = statuses.length > 3 ? `${statuses.length} × ${statuses[0]}` : statuses.join(', ')
  const row = `| ${cell(name)} | ${inCode(bytes)} | ${answers} | ${upstream} | ${closes ? 'closed' : 'kept'} |`
  if (!alternative) return row
  return `${row}\n${hostileLine({ ...alternative, name: `${name}, on other versions of Node` })}`
}

/** Shortens repeated text, and escapes characters that can't be printed. */
function inCode(bytes: string): string {
  const one = /host/gi
  const told = (bytes.match(one)?.length === 1 ? bytes.replace('Host: test\r\n', '') : bytes)
    .replaceAll(/(.{1,34}?)\1{9,}/gs, (all, unit: string) => `${unit}…(${all.length})…`)
    .replaceAll('\\', '\\\\')
    .replaceAll('\r', '\\r')
    .replaceAll('\n', '\\n')
    .replaceAll('\t', '\\t')
    .replaceAll(/[^\x20-\x7e…]/g, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, '0')}`)
  const short = told.length > 120 ? `${told.slice(0, 120)}…` : told
  return short.includes('`') ? `\`\` ${cell(short)} \`\`` : `\`${cell(short)}\``
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|')
}

/**
 * Returns the test files that cite each contract line.
 * @throws {Error} if a citation is malformed, or cites a number that does not exist
 */
export function coverage(tests: readonly Source[]): Map<number, string[]> {
  const covered = new Map<number, string[]>()
  for (const { path, text } of tests) {
    for (const [, , name = '', cited = ''] of text.matchAll(
      /\bit\(\s*(['"`])((?:(?!\1).)*?)\s*\[contract ([^\]]*)\](?: @slow)?\1/g,
    )) {
      const test = `${path.replace(/^test\//, '')}: ${name.replaceAll('|', '\\|').replaceAll("\\'", "'")}`
      for (const line of parseCitation(cited, path)) {
        covered.set(line, [...(covered.get(line) ?? []), test])
      }
    }
  }
  return covered
}

function parseCitation(cited: string, path: string): number[] {
  return cited.split(',').flatMap((part) => {
    const match = /^\s*(\d+)(?:-(\d+))?\s*$/.exec(part)
    const from = Number(match?.[1])
    const to = Number(match?.[2] ?? match?.[1])
    if (!match || to < from || !isContractLine(from) || !isContractLine(to)) {
      throw new Error(`${path}: expected numbers of the contract such as "7, 12-14", got "${cited}"`)
    }
    return range(from, to)
  })
}

function isContractLine(line: number): boolean {
  return contractLines.some(({ from, to }) => line >= from && line <= to)
}

function range(from: number, to: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, i) => from + i)
}

/** Formats 1, 2, 3, 7 as `1–3, 7`. */
function inRanges(lines: readonly number[]): string {
  const ranges: [number, number][] = []
  for (const line of lines) {
    const last = ranges.at(-1)
    if (last && last[1] === line - 1) last[1] = line
    else ranges.push([line, line])
  }
  return ranges.map(([from, to]) => (from === to ? `${from}` : `${from}–${to}`)).join(', ')
}
