// What the search field finds, and the commands that it offers. A command only opens a form.

import type { Row } from '../../../base/json.ts'
import type { Change, ChangeList } from '../../../reports/cluster-activity.ts'
import { causeOf, detailOf as reasonOf } from '../../../reports/request-failure.ts'
import { readPlugins } from '../forms/schema.ts'
import {
  certificates,
  consumerGroups,
  consumers,
  credentials,
  fieldOf,
  type Kind,
  keySets,
  keys,
  kindOfView,
  listedKinds,
  pathOf,
  pluginOwners,
  plugins,
  routes,
  services,
  targets,
  upstreams,
  vaults,
} from '../kinds.ts'
import { readChange } from '../parts/delivery.tsx'
import { explainLink, readRejections } from '../parts/rejections.tsx'
import { type RowList, read } from '../state/admin-client.ts'
import { failedNodes, isDatastoreUnreachable, nodes } from '../state/cluster.ts'
import { href } from '../state/page-location.ts'
import { readServicesOf } from '../state/related-rows.ts'
import { canWriteKind } from '../state/rights.ts'
import { authorOf, summarize } from '../words/change-summary.ts'
import { parseRequest, withoutSecrets } from '../words/curl.ts'
import { parseFilter } from '../words/filter.ts'
import { nodeName } from '../words/node-name.ts'
import { capitalized, formatTimeOrDay, formatTimeWithSeconds } from '../words/numbers.ts'
import { usersTable } from '../words/user-change.ts'
import { detailOf, explainLinkOf } from './columns.tsx'

export interface Result {
  /** A noun, or the verb of a command. */
  readonly kind: string
  readonly link: string
  /** Called while the page renders, so names that are read later appear. */
  readonly describe: () => readonly [text: string, detail: string]
}

export interface Results {
  readonly words: readonly string[]
  readonly found: readonly Result[]
  readonly commands: readonly Result[]
}

interface FoundRow {
  readonly kind: Kind
  readonly row: Row
}

const maxRowsPerKind = 5
const commandsMax = 8
/** The views that understand a filter, by its name. */
const filteredViews: Readonly<Record<string, readonly string[]>> = {
  tag: listedKinds.map(({ path }) => path),
  service: [routes.path, plugins.path],
  errors: [routes.path],
  rejected: [routes.path, services.path],
  by: ['history'],
}
const verbs = ['add', 'explain', 'drain', 'remove']

export async function findResults(text: string): Promise<Results> {
  const results = await findAll(text)
  const isAllowed = ({ kind, link }: Result) => kind === 'explain' || canWriteKind(kindOfView(link))
  return { ...results, commands: results.commands.filter(isAllowed).slice(0, commandsMax) }
}

async function findAll(text: string): Promise<Results> {
  const pasted = parseRequest(text.replace(/^\s*explain\s+/i, ''))
  if (pasted) {
    const { method, url } = pasted
    const explain = result('explain', href('/explain', { method, url }), `${method} ${url}`)
    // The URL of a service is printed in the same form. Enter still explains the request.
    const search = { search: withoutSecrets(url), size: maxRowsPerKind }
    const { data } = await read<RowList>('/services', search).catch(() => ({ data: [] }))
    const found = data.map((row) => rowResult({ kind: services, row }))
    return found.length > 0
      ? { words: [], found: [explain, ...found], commands: [] }
      : { words: [], found, commands: [explain] }
  }
  const [, undone] = /^\s*undo\s+(\d{1,15})\s*$/i.exec(text) ?? []
  if (undone) return { words: [], found: [], commands: await findUndo(Number(undone)) }
  const { named: filters } = parseFilter(text, Object.keys(filteredViews))
  const [views] = Object.keys(filters).map((name) => filteredViews[name])
  if (views)
    return {
      words: [],
      found: views.map((view) => result('list', href(`/${view}`, { q: text }), capitalized(view), text)),
      commands: [],
    }
  const typed = text
    .toLowerCase()
    .split(/\s+/)
    .filter((word) => word !== '')
  const verb = verbs.find((one) => one === typed[0])
  const rest = typed.slice(verb ? 1 : 0)
  const named = verb === 'add' ? await findNamedAdditions(rest) : []
  if (named.length > 0) return { words: rest, found: [], commands: named }
  const noun = verb && [...listedKinds, targets].find((kind) => kind.noun === rest[0])
  const words = rest.slice(noun ? 1 : 0)
  const [rows, others] = await Promise.all([findRows(words), findOthers(verb ? '' : words.join(' '))])
  if (!verb) rows.push(...(await findServicesAt(words.join(' '), rows)))
  const additions =
    words.length > 0 && !noun
      ? []
      : listedKinds.filter((kind) => !noun || kind === noun).map((kind) => addition(kind, words))
  const removals = verb === 'remove' ? nodeRemovals(rest) : []
  const commands = [
    ...removals,
    ...rows.flatMap((found) => commandsFor(found, verb, noun || undefined)),
    ...additions,
  ]
  return {
    words,
    found: verb ? [] : [...others.exact, ...rows.map(rowResult), ...others.later],
    commands: commands.filter(({ kind }) => !verb || kind === verb),
  }
}

function result(kind: string, link: string, text: string, detail = ''): Result {
  return { kind, link, describe: () => [text, detail] }
}

/** Finds the commands for `add key-auth`, `add acl to orders` and `add key mira`. */
async function findNamedAdditions([first = '', ...others]: readonly string[]): Promise<readonly Result[]> {
  const plugin = Object.keys(await readPlugins()).find((name) => name === first)
  const credential = credentials.value.find(({ noun, path }) =>
    [...noun.toLowerCase().split(' '), path].includes(first),
  )
  if (!plugin && !credential) return []
  const words = others.filter((word, i) => i > 0 || !['to', 'for'].includes(word))
  if (plugin && words.length === 0)
    return [result('add', href('/plugins/new', { name: plugin }), `${plugin} for all requests`)]
  const rows = await findRows(words)
  return rows.flatMap(({ kind, row }) => {
    const name = kind.nameOf(row)
    if (credential && kind === consumers)
      return result(
        'add',
        href(`${pathOf(kind, row)}/${credential.path}/new`),
        `a new ${credential.noun} to ${name}`,
      )
    if (!plugin || !pluginOwners.includes(kind)) return []
    const link = href('/plugins/new', { name: plugin, [fieldOf(kind)]: keyOf({ kind, row }) })
    return result('add', link, `${plugin} to the ${kind.noun} ${name}`)
  })
}

async function findUndo(position: number): Promise<readonly Result[]> {
  const change = await readChange(position)
  if (!change || change.event.entity === usersTable) return []
  return [{ ...changeResult(change), kind: 'undo', link: href('/undo', { change: change.position }) }]
}

/** Only a node that has failed can be removed. */
function nodeRemovals(typed: readonly string[]): readonly Result[] {
  const text = typed.filter((word) => word !== 'node').join(' ')
  return failedNodes
    .peek()
    .filter(({ name }) => isNodeNamed(name, text))
    .map(({ name }) => result('remove', href('/cluster', { remove: name }), `the node ${nodeName(name)}`))
}

function isNodeNamed(name: string, text: string): boolean {
  return (
    name.toLowerCase() === text ||
    [name.replace(/_[^_]*$/, ''), nodeName(name)].join().toLowerCase().includes(text)
  )
}

/** Returns the name or id by which a form field refers to the row. */
function keyOf({ kind, row }: FoundRow): string {
  return String(row[kind.key ?? 'id'] ?? row.id)
}

async function findRows(words: readonly string[]): Promise<FoundRow[]> {
  if (words.length === 0) return []
  const search = async (kind: Kind, path: string, wanted: readonly string[]) => {
    const { data } = await read<RowList>(path, { search: wanted.join(' '), size: maxRowsPerKind })
    return data.map((row) => ({ kind, row }))
  }
  const kinds = [
    services,
    routes,
    upstreams,
    consumers,
    consumerGroups,
    plugins,
    certificates,
    vaults,
    keys,
    keySets,
  ]
  const rows = (await Promise.all(kinds.map((kind) => search(kind, `/${kind.path}`, words)))).flat()
  const ofUpstreams = rows
    .filter(({ kind }) => kind === upstreams)
    .map(({ row }) => {
      const others = words.filter((word) => !String(row.name).toLowerCase().includes(word))
      return search(targets, `${pathOf(upstreams, row)}/targets`, others)
    })
  const isExact = ({ kind, row }: FoundRow) => Number(kind.nameOf(row).toLowerCase() === words.join(' '))
  return [...rows, ...(await Promise.all(ofUpstreams)).flat()].sort(
    (one, other) => isExact(other) - isExact(one),
  )
}

/** Finds the other services that use `host:port`: through an upstream, or as the address of a failure. */
async function findServicesAt(text: string, found: readonly FoundRow[]): Promise<readonly FoundRow[]> {
  if (!/^\S+:\d+$/.test(text)) return []
  const pools = found
    .filter(({ kind }) => kind === upstreams)
    .map(({ row }) => readServicesOf(String(row.name)))
  const [failures, ...users] = await Promise.all([readRejections({ status: '5xx' }), ...pools])
  const failed = failures.data.flatMap(({ address, service }) => (address === text && service) || [])
  const ids = [...new Set([...users.flat(), ...failed].map(({ id }) => id))]
  const others = ids.filter((id) => !found.some(({ row }) => row.id === id)).slice(0, maxRowsPerKind)
  const { data } = await read<RowList>('/services', { search: '', id: others.join() })
  return data.map((row) => ({ kind: services, row }))
}

/** Finds the recorded requests with this id, or from this client address. */
async function findRequests(text: string) {
  if (/^[\da-f]{8,32}$/.test(text)) return readRejections({ id: text })
  // The Admin API rejects text that only looks like an address.
  const mayBeAddress = /^(\d+(\.\d+){3}|[\da-f]*:[\da-f]*:[\da-f:.]*)$/.test(text)
  return mayBeAddress ? readRejections({ client: text }).catch(() => undefined) : undefined
}

function rowResult({ kind, row }: FoundRow): Result {
  return {
    kind: kind.noun,
    link: href(pathOf(kind, row)),
    describe: () => [kind.nameOf(row), detailOf[kind.entity]?.(row) ?? `weight ${row.weight}`],
  }
}

/** Finds nothing while Postgres is unreachable, since the node's local copy has rows but no history. */
async function findChanges(text: string, isNumber: boolean): Promise<readonly Change[]> {
  if (isDatastoreUnreachable.peek()) return []
  if (!isNumber) return (await read<ChangeList>('/cluster/changes', { search: text, size: 3 })).data
  const change = await readChange(Number(text))
  return change ? [change] : []
}

/** Requests with this id, nodes and a change with this number are `exact`, and come before the rows. */
async function findOthers(text: string): Promise<Record<'exact' | 'later', readonly Result[]>> {
  if (text === '') return { exact: [], later: [] }
  const isNumber = /^\d{1,15}$/.test(text)
  const [rejections, changes] = await Promise.all([findRequests(text), findChanges(text, isNumber)])
  const members = nodes.peek().filter(({ name }) => isNodeNamed(name, text))
  const isId = !/[.:]/.test(text)
  const causes = Map.groupBy(rejections?.data ?? [], (one) =>
    isId ? one : [one.route?.id, causeOf(one), reasonOf(one)].join(),
  )
  const requests = [...causes.values()]
    .flatMap((alike) => alike.slice(0, 1))
    .slice(0, isId ? maxRowsPerKind : 2 * maxRowsPerKind)
    .map((one) => {
      const detail = [causeOf(one), reasonOf(one) ?? [], `at ${formatTimeWithSeconds(one.at)}`]
        .flat()
        .join(', ')
      return result('request', explainLink(one), `${one.method} ${one.host}${one.path}`, detail)
    })
  const exact = [
    ...(isId ? requests : []),
    ...members
      .slice(0, maxRowsPerKind)
      .map(({ name, address, status }) =>
        result('node', href('/cluster'), nodeName(name), `${address}, ${status}`),
      ),
  ]
  const found = changes.map(changeResult)
  return isNumber
    ? { exact: [...found, ...exact], later: [] }
    : { exact, later: [...(isId ? [] : requests), ...found] }
}

function changeResult(change: Change): Result {
  const describe = () => {
    const { subject, detail } = summarize(change)
    return [
      `${subject}: ${detail}`,
      `${formatTimeOrDay(change.event.at)} by ${authorOf(change.event) ?? 'someone'}`,
    ] as const
  }
  return { kind: 'change', link: href('/history', { change: change.position }), describe }
}

/** @param noun  the kind that follows the verb */
function commandsFor({ kind, row }: FoundRow, verb: string | undefined, noun: Kind | undefined): Result[] {
  const [name, path] = [kind.nameOf(row), pathOf(kind, row)]
  const key = keyOf({ kind, row })
  const add = (added: Kind, link: string) =>
    (noun ?? (added === plugins ? undefined : added)) === added &&
    result('add', link, `a ${added.noun} to ${name}`, `add ${added.noun} ${name}`)
  const commands = [
    kind === services && add(routes, href('/routes/new', { service: key })),
    kind === upstreams && add(targets, href(`${path}/targets/new`)),
    pluginOwners.includes(kind) && add(plugins, href('/plugins/new', { [fieldOf(kind)]: key })),
    kind === routes && result('explain', explainLinkOf(row), `a request to ${name}`, `explain ${name}`),
    kind === targets && result('drain', href(path, { weight: 0 }), name, `drain ${name}`),
    verb === 'remove' &&
      (noun ?? kind) === kind &&
      result(
        'remove',
        href(kind === upstreams ? `${path}/edit` : path, { remove: true }),
        `the ${kind.noun} ${name}`,
      ),
  ]
  return commands.filter((command) => command !== false)
}

function addition(kind: Kind, words: readonly string[]): Result {
  const name = words.length === 1 && kind.key ? { [kind.key]: words[0] } : {}
  const text = `${kind === upstreams ? 'an' : 'a'} ${kind.noun}${words.length === 1 && kind.key ? ` named ${words[0]}` : ''}`
  return result('add', href(`/${kind.path}/new`, name), text, `add ${kind.noun}`)
}
