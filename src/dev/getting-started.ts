// Example commands, printed after the start of the local cluster, to copy and run.
import type { Echo } from './echo.ts'
import type { LocalNode } from './local-node.ts'
import { shellPath, shellWord } from './shell.ts'

export type ShownNode = Pick<LocalNode, 'number' | 'proxy' | 'admin' | 'dir' | 'settingsFile'>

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
}

export function gettingStartedLines(cluster: DevCluster): string[] {
  const { nodes, echo, directory, home, hasExamples, hasKeys } = cluster
  const [first] = nodes as [ShownNode]
  const examples = [
    ...(hasExamples ? [cleanupExample(cluster)] : []),
    ...changeExamples(cluster),
    positionsExample(cluster),
    ...(nodes.length > 1 ? failureExamples(cluster) : []),
    ...(hasExamples ? [] : [cleanupExample(cluster)]),
  ]
  return [
    '',
    `Troop is running. An upstream to try it with is at ${echo.url}: it responds with a description of each request.`,
    `Logs: ${shellPath(first.dir.logFile, home)}, and so on.`,
    '',
    `Try, in another terminal${directory === undefined ? ':' : `, after: cd ${shellWord(directory)}`}`,
    ...examples.flatMap(({ what, command }) => ['', `  # ${what}`, `  ${command}`]),
    '',
    'Below, applied is the number of the newest change that a node has, and lag how many it lacks. A change comes by',
    'write (made on that node), push (sent by the node that made it), notify or pull (from Postgres).',
    '',
    `Or do all this in a browser: ${first.admin}/`,
    `Ctrl-C stops everything.${hasKeys ? ' r restarts nodes that have ended.' : ''}`,
    `What you configured is kept; to start over, stop everything and run: ${nodeCommand(first, 'migrations reset', cluster)}`,
  ]
}

interface Example {
  readonly what: string
  readonly command: string
}

function changeExamples({ nodes, echo }: DevCluster): Example[] {
  const [first, second = first, third = second] = nodes as [ShownNode, ShownNode?, ShownNode?]
  const others = nodes.length > 1 ? nodes.slice(1, 3) : nodes
  const numbers = others.map(({ number }) => number).join(' and ')
  const reads = others.map(({ proxy }) => `curl -s ${proxy}/echo`)
  return [
    {
      what: `add a service and a route through node 1, and call it at once through node${others.length > 1 ? 's' : ''} ${numbers}`,
      command: [
        `curl -s -d name=echo -d url=${echo.url} ${first.admin}/services`,
        `curl -s -d name=echo -d 'paths[]=/echo' ${first.admin}/services/echo/routes`,
        ...reads,
      ].join('; '),
    },
    {
      what: 'ask callers for a key: the next call is refused by every node',
      command: `curl -s -d name=key-auth ${second.admin}/services/echo/plugins; curl -si ${first.proxy}/echo`,
    },
    {
      what: 'give someone a key, and call with it',
      command: [
        `curl -s -d username=bob ${first.admin}/consumers`,
        `curl -s -d key=secret ${third.admin}/consumers/bob/key-auth`,
        `curl -s '${second.proxy}/echo?apikey=secret'`,
      ].join('; '),
    },
  ]
}

function positionsExample(cluster: DevCluster): Example {
  const [first] = cluster.nodes as [ShownNode]
  return {
    what: 'ask node 1 how far each node is, and how fast changes came to it',
    command: nodeCommand(first, 'cluster positions', cluster),
  }
}

function failureExamples(cluster: DevCluster): Example[] {
  const { nodes, hasKeys, home } = cluster
  const [first] = nodes as [ShownNode]
  const last = nodes.at(-1) as ShownNode
  const name = `$(cat ${shellPath(last.dir.nameFile, home)})`
  const route = `-d name=late -d 'paths[]=/late' ${first.admin}/services/echo/routes`
  return [
    {
      what: `end node ${last.number} as a crash would, and add a route: the answer names who does not have it`,
      command: `kill -9 $(cat ${shellPath(last.dir.pidFile, home)}); curl -si ${route}`,
    },
    {
      what: 'make it leave for good: the next change does not count it any more',
      command: [
        nodeCommand(first, `cluster force-leave ${name}`, cluster),
        `curl -si -d username=eve ${first.admin}/consumers`,
      ].join('; '),
    },
    {
      what: `bring it back${hasKeys ? ' (or press r here)' : ''}, and call the route that was added meanwhile`,
      command: `${restartCommand(last, cluster)}; curl -s '${last.proxy}/late?apikey=secret'`,
    },
  ]
}

function cleanupExample({ nodes }: DevCluster): Example {
  const [first] = nodes as [ShownNode]
  const added = ['routes/echo', 'routes/late', 'services/echo', 'consumers/bob', 'consumers/eve']
  return {
    what: 'remove what these commands add',
    command: `curl -s -X DELETE ${added.map((path) => `${first.admin}/${path}`).join(' ')}`,
  }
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
