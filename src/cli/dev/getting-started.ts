// Example commands, printed after the start of the local cluster, to copy and run. No line is wider than 80
// columns.
import type { Echo } from './echo.ts'
import type { LocalNode } from './local-node.ts'
import { shellPath, shellWord } from './shell.ts'

export type ShownNode = Pick<LocalNode, 'number' | 'proxy' | 'httpsPort' | 'admin' | 'dir' | 'settingsFile'>

export interface DevCluster {
  readonly nodes: readonly ShownNode[]
  readonly echo: Echo
  /** Command that runs Troop, e.g. `npm run -s troop --`, in `directory` if that is set. */
  readonly troop: string
  readonly directory: string | undefined
  readonly home: string
  /** True if an earlier run of the commands left their entities behind. */
  readonly hasExamples: boolean
  /** True if the cluster reads the keyboard. */
  readonly hasKeys: boolean
  /** Holds the pages after the first, for runs without keyboard input. */
  readonly moreFile: string
}

/** Lines that fit on a screen together with the table of the nodes. */
export type Page = readonly string[]

interface Example {
  readonly what: string
  readonly commands: readonly string[]
}

/** Three examples, the lines of three starting nodes and their table fill a screen of 24 lines. */
const examplesPerPage = 3
const httpsPortsMax = 5

/** Returns the first screen, and the pages that follow it on request. */
export function gettingStartedPages(cluster: DevCluster): [first: Page, ...more: Page[]] {
  const examples = allExamples(cluster)
  const first = firstPage(examples.splice(0, examplesPerPage), cluster)
  const more: Page[] = []
  while (examples.length > 0) more.push(laterPage(examples.splice(0, examplesPerPage), cluster))
  return [first, ...more, notesPage(cluster)]
}

function allExamples(cluster: DevCluster): Example[] {
  const examples = [
    ...changeExamples(cluster),
    positionsExample(cluster),
    ...(cluster.nodes.length > 1 ? failureExamples(cluster) : []),
  ]
  return cluster.hasExamples
    ? [cleanupExample('clean up after an earlier run', cluster), ...examples]
    : [...examples, cleanupExample('clean up after these commands', cluster)]
}

function firstPage(examples: readonly Example[], { nodes, home, hasKeys, moreFile }: DevCluster): Page {
  const more = hasKeys
    ? 'Press m (more), d (data plane), z (zones), s (shadow).'
    : `More examples are in ${shellPath(moreFile, home)}.`
  return [
    '',
    `Troop is running. The Admin UI is at ${nodes[0]?.admin}/`,
    httpsLine(nodes),
    'Try, in another terminal:',
    ...examples.flatMap(exampleLines),
    `${more} Ctrl-C stops everything.`,
  ]
}

/** Leaves out the ports of further nodes, which would not fit into the line. */
function httpsLine(nodes: readonly ShownNode[]): string {
  const ports = nodes.slice(0, httpsPortsMax).map(({ httpsPort }) => httpsPort)
  if (ports.length === 1) return `The node accepts HTTPS on port ${ports[0]}.`
  return `The nodes accept HTTPS on ports ${ports.join(', ')}${nodes.length > ports.length ? ' …' : '.'}`
}

function laterPage(examples: readonly Example[], { directory, home, hasKeys }: DevCluster): Page {
  return [
    '',
    directory === undefined ? 'More to try:' : `More to try, after: cd ${shellPath(directory, home)}`,
    ...examples.flatMap(exampleLines),
    ...(hasKeys ? ['Press m for more.'] : []),
  ]
}

function notesPage(cluster: DevCluster): Page {
  const { nodes, echo, home, hasKeys } = cluster
  const [first] = nodes as [ShownNode]
  return [
    '',
    `The upstream at ${echo.url} echoes each request it receives.`,
    `Node 1 logs to ${shellPath(first.dir.logFile, home)}, and so on.`,
    '',
    "In a node's status, applied is its latest change number, and lag is how many",
    'changes it is missing. A change arrives by write (made on that node), push',
    '(sent by the node that made it), or notify or pull (from Postgres).',
    '',
    'Your configuration is kept. To start over, stop everything and run:',
    `  ${nodeCommand(first, 'migrations reset', cluster)}`,
    ...(hasKeys ? ['', 'Press m to see the first examples again, or r to restart stopped nodes.'] : []),
  ]
}

/** Returns what to try with a data plane that has just started. */
export function dataPlanePage(node: ShownNode, cluster: Pick<DevCluster, 'nodes' | 'home'>): Page {
  const [first] = cluster.nodes as [ShownNode]
  const pid = `$(cat ${shellPath(node.dir.pidFile, cluster.home)})`
  const examples = [
    { what: 'call a route through it, if you have added one', commands: [curl('', node.proxy, '/echo')] },
    {
      what: 'pause it and make a change: the response lists it as lagging. Then resume it',
      commands: [
        `kill -STOP ${pid}`,
        curl('-i -d custom_id=visitor-$RANDOM', first.admin, '/consumers'),
        `kill -CONT ${pid}`,
      ],
    },
  ]
  return [
    '',
    `Node ${node.number} does not use Postgres, but every write still waits for it. Try:`,
    ...examples.flatMap(exampleLines),
  ]
}

function exampleLines({ what, commands }: Example): string[] {
  return [`# ${what}`, ...commands].map((line) => `  ${line}`)
}

function changeExamples({ nodes, echo }: DevCluster): Example[] {
  const [first, second = first, third = second] = nodes as [ShownNode, ShownNode?, ShownNode?]
  return [
    {
      what: 'add a service that echoes requests, and a route to it, through node 1',
      commands: [
        curl(`-d name=echo -d url=${echo.url}`, first.admin, '/services'),
        curl("-d name=echo -d 'paths[]=/echo'", first.admin, '/services/echo/routes'),
      ],
    },
    { what: `call it right away through node ${third.number}`, commands: [curl('', third.proxy, '/echo')] },
    {
      what: `require an API key through node ${second.number}: every node rejects the next call`,
      commands: [
        curl('-d name=key-auth', second.admin, '/services/echo/plugins'),
        curl('-i', first.proxy, '/echo'),
      ],
    },
    {
      what: 'give a consumer a key, and use it to call the route',
      commands: [
        curl('-d username=bob', first.admin, '/consumers'),
        curl('-d key=secret', third.admin, '/consumers/bob/key-auth'),
        curl('', second.proxy, '/echo?apikey=secret'),
      ],
    },
  ]
}

function positionsExample(cluster: DevCluster): Example {
  const [first] = cluster.nodes as [ShownNode]
  return {
    what: 'ask node 1 which change each node is at, and how quickly changes arrived',
    commands: [nodeCommand(first, 'cluster positions', cluster)],
  }
}

function failureExamples(cluster: DevCluster): Example[] {
  const { nodes, hasKeys, home, troop } = cluster
  const [first] = nodes as [ShownNode]
  const last = nodes.at(-1) as ShownNode
  return [
    {
      what: `kill node ${last.number} to simulate a crash, and add a route: the response lists it`,
      commands: [
        `kill -9 $(cat ${shellPath(last.dir.pidFile, home)})`,
        curl('-i -d name=late -d paths=/late', first.admin, '/services/echo/routes'),
      ],
    },
    {
      what: 'remove it from the cluster: the next write no longer counts it',
      commands: [
        `(. ${shellPath(first.settingsFile, home)}`,
        ` name=$(cat ${shellPath(last.dir.nameFile, home)})`,
        ` ${troop} cluster force-leave $name)`,
        curl('-i -d username=eve', first.admin, '/consumers'),
      ],
    },
    {
      what: `bring it back${hasKeys ? ' (or press r here)' : ''}, and call the route that it missed`,
      commands: [restartCommand(last, cluster), curl('', last.proxy, '/late?apikey=secret')],
    },
  ]
}

/** curl makes a request for each word between the braces. */
function cleanupExample(what: string, { nodes }: DevCluster): Example {
  const [first] = nodes as [ShownNode]
  const paths = ['/{routes/echo,routes/late,services/echo}', '/consumers/{bob,eve}']
  return { what, commands: paths.map((path) => curl('-X DELETE', first.admin, path)) }
}

/** Leaves out `http://`, which curl assumes, to keep the line short. */
function curl(options: string, origin: string, path: string): string {
  const words = ['curl -s', options, shellWord(`${new URL(origin).host}${path}`)]
  return words.filter((word) => word !== '').join(' ')
}

/** Returns the command that restarts a node from any terminal. */
export function restartCommand(node: ShownNode, cluster: Pick<DevCluster, 'troop' | 'home'>): string {
  return nodeCommand(node, 'start', cluster)
}

/** Runs in a subshell, so that the node's settings don't remain in the terminal. */
function nodeCommand(
  { settingsFile }: ShownNode,
  command: string,
  { troop, home }: Pick<DevCluster, 'troop' | 'home'>,
): string {
  return `(. ${shellPath(settingsFile, home)}; ${troop} ${command})`
}
