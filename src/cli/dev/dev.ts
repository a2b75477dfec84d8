// The local cluster of `npm start`: node processes on the embedded Postgres, with an upstream that echoes
// requests.
import { once } from 'node:events'
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { systemClock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import { homeDir } from '../../base/os/home.ts'
import { lockHolderPid, PidLockFile } from '../../base/os/pid-lock-file.ts'
import { systemRandom } from '../../base/random.ts'
import { NodeClient } from '../../node/host/node-client.ts'
import { foldersOfPlugins, pluginVersions } from '../../node/host/plugins.ts'
import { loadConfig } from '../../settings/config.ts'
import { defaultPorts } from './default-ports.ts'
import type { Demo, DemoCluster } from './demo.ts'
import { type Echo, startEcho } from './echo.ts'
import { dataPlanePage, gettingStartedPages, type Page, restartCommand } from './getting-started.ts'
import { LocalNode, type Role, stopNode } from './local-node.ts'
import { type NodeView, Overview } from './overview.ts'
import { type PluginCode, PluginWatch } from './plugin-watch.ts'
import { shadowDemo } from './shadow-demo.ts'
import { shellPath } from './shell.ts'
import { isPortFree, sparePorts } from './spare-ports.ts'
import { zonesDemo } from './zones-demo.ts'

export interface DevOptions {
  readonly nodes: number
  readonly screen: DevScreen
  /** Calls `onKey` for each key until the returned function is called. Undefined without a keyboard. */
  readonly keys: ((onKey: (key: string) => void) => () => void) | undefined
  /** Environment of this process, passed on to all nodes. */
  readonly env: Readonly<Record<string, string | undefined>>
  /** Command that runs Troop, and the directory in which it works, if it does not work everywhere. */
  readonly troop: string
  readonly directory: string | undefined
  /** Writes a new certificate for control planes and data planes. */
  readonly writeSharedPair: (certPath: string, keyPath: string) => Promise<unknown>
  readonly callAdmin: DemoCluster['callAdmin']
}

export interface DevScreen {
  /** Prints a line that stays. */
  print(line: string): void
  /** Replaces the status of the nodes. An empty list removes it. */
  show(nodes: readonly NodeView[]): void
}

/** The first page of getting-started.ts lists these keys. */
const demosByKey = new Map<string, Demo>([
  ['z', zonesDemo],
  ['s', shadowDemo],
])

const watchIntervalMs = 500

/** A terminal in raw mode sends Ctrl-C as this character, not as a signal. */
const ctrlC = '\u0003'

/** Resolves after Ctrl-C or a signal, when all nodes have exited. */
export async function runDev(options: DevOptions): Promise<void> {
  const dev = new Dev(options)
  const stop = () => dev.stop()
  const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
  for (const signal of signals) process.on(signal, stop)
  const releaseKeys = options.keys?.((key) => dev.press(key))
  try {
    await dev.run()
  } finally {
    releaseKeys?.()
    for (const signal of signals) process.off(signal, stop)
  }
}

class Dev {
  readonly #options: DevOptions
  readonly #home: string
  /** Holds the nodes' working directories and the lock that allows one cluster at a time. */
  readonly #dir: string
  readonly #stopping = new AbortController()
  readonly #nodes: LocalNode[] = []
  readonly #sparePorts = sparePorts(systemRandom)
  readonly #sparePort = async () => (await this.#sparePorts.next()).value
  /** Nodes that served and whose process has exited. */
  readonly #exited = new Set<LocalNode>()
  /** Examples and notes, in the order in which the key `m` shows them. */
  #pages: Page[] = []
  readonly #plugins = new PluginWatch({
    readCode: () => this.#pluginCode(),
    onCodeChange: () => this.#started.promise.then(() => this.#reloadPlugins()),
    clock: systemClock,
  })
  /** Resolves when all nodes have started and the examples for them are ready, or the cluster stops. */
  readonly #started = Promise.withResolvers<void>()
  /** Settles when the data planes that were requested have started, and the demonstrations have ended. */
  #adding: Promise<void> = this.#started.promise

  constructor(options: DevOptions) {
    this.#options = options
    this.#home = options.env.HOME ?? homeDir()
    this.#dir = join(this.#home, '.troop', 'dev')
  }

  /** @throws if a cluster already runs in this home directory */
  async run(): Promise<void> {
    this.#warnOfWorkingDir()
    await mkdir(this.#dir, { recursive: true })
    const pidFile = join(this.#dir, 'pid')
    const lock = await PidLockFile.acquire(pidFile, systemRandom)
    if (!lock) {
      const pid = await lockHolderPid(pidFile)
      throw new Error(
        `a cluster is already running: stop it with Ctrl-C or "kill ${pid}", or set a different HOME ` +
          'for this one',
      )
    }
    try {
      await this.#stopLeftoverNodes()
      await this.#runCluster()
    } finally {
      await lock.release()
    }
  }

  /** Commands do not find the cluster from another working directory, which may mean another gateway. */
  #warnOfWorkingDir(): void {
    const { env, screen } = this.#options
    if (!env.TROOP_WORKING_DIR || resolve(env.TROOP_WORKING_DIR, 'dev') === resolve(this.#dir)) return
    screen.print('This cluster ignores TROOP_WORKING_DIR. Unset it, or commands will look for another node.')
    screen.print('To store the cluster outside ~/.troop, set HOME for both the cluster and the commands.')
  }

  /** Stops nodes that survived a killed cluster process. */
  async #stopLeftoverNodes(): Promise<void> {
    for (const name of await readdir(this.#dir)) {
      if (name.startsWith('node-') && (await stopNode(join(this.#dir, name))))
        this.#options.screen.print(`stopped ${name}, which was still running from an earlier session`)
    }
  }

  async #runCluster(): Promise<void> {
    const { screen } = this.#options
    const echo = await startEcho()
    try {
      screen.print(`starting ${this.#options.nodes} nodes …`)
      // Watching starts before the nodes read the plugins, so that no change is missed.
      await this.#plugins.start()
      await Promise.race([this.#startAll(), once(this.#stopping.signal, 'abort')])
      if (!this.#stopping.signal.aborted) await this.#printGettingStarted(echo)
      this.#started.resolve()
      await this.#printPluginFolders()
      await this.#watch()
    } finally {
      this.#stopping.abort()
      this.#started.resolve()
      await this.#plugins.stop()
      screen.show([])
      screen.print('stopping …')
      await this.#removeAdded()
      await Promise.all(this.#nodes.map((node) => node.stop()))
      await echo.stop()
      screen.print('stopped; your configuration has been kept')
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  press(key: string): void {
    if (key === ctrlC) this.stop()
    if (this.#stopping.signal.aborted) return
    if (key === 'm') this.#printNextPage()
    if (key === 'r') this.#restartExited()
    if (key === 'd') this.#enqueue(() => this.#addDataPlane())
    const demo = demosByKey.get(key)
    if (demo) this.#enqueue(() => this.#runDemo(demo))
  }

  /** Actions that add nodes run one at a time, since each needs the next numbers and their ports. */
  #enqueue(action: () => Promise<void>): void {
    const { signal } = this.#stopping
    this.#adding = this.#adding
      .then(() => (signal.aborted ? undefined : action()))
      .catch((error) => (signal.aborted ? undefined : this.#options.screen.print(describeError(error))))
  }

  async #runDemo(demo: Demo): Promise<void> {
    const { screen, callAdmin } = this.#options
    // The nodes join a copy of the list, so that the table does not offer to restart them.
    const nodes = [...this.#nodes]
    const startNode: DemoCluster['startNode'] = async (variables) => {
      await this.#startNode(nodes.length + 1, 'traditional', nodes, variables)
      this.#stopping.signal.throwIfAborted()
      return nodes.at(-1) as LocalNode
    }
    const findNode = () => {
      const node = nodes.find((one) => one.role === 'traditional' && !this.#exited.has(one))
      if (!node) throw new Error('no nodes are running: press r to restart them')
      return node
    }
    screen.print('')
    try {
      await demo({
        print: (line) => screen.print(line),
        startNode,
        findNode,
        callAdmin,
        sparePort: this.#sparePort,
      })
    } finally {
      await this.#remove(nodes.slice(this.#nodes.length))
    }
    screen.print('The demo has finished and removed everything it added.')
  }

  /**
   * The first data plane also starts a control plane, so that a cluster without data planes opens no port for
   * them.
   */
  async #addDataPlane(): Promise<void> {
    const { screen } = this.#options
    const count = () => this.#nodes.length
    if (!this.#controlPlane) {
      screen.print(`starting node ${count() + 1}, a control plane for data planes …`)
      const files = this.#certificateFiles
      await Promise.all(files.map((file) => rm(file, { force: true })))
      await this.#options.writeSharedPair(...files)
      await this.#startNode(count() + 1, 'control_plane')
    }
    screen.print(`starting node ${count() + 1}, a data plane …`)
    await this.#startNode(count() + 1, 'data_plane')
    if (this.#stopping.signal.aborted) return
    const cluster = { nodes: this.#nodes, home: this.#home }
    for (const line of dataPlanePage(this.#nodes.at(-1) as LocalNode, cluster)) screen.print(line)
  }

  get #controlPlane(): LocalNode | undefined {
    return this.#nodes.find(({ role }) => role === 'control_plane')
  }

  get #certificateFiles(): [cert: string, key: string] {
    return [join(this.#dir, 'cluster.crt'), join(this.#dir, 'cluster.key')]
  }

  #variablesOf(role: Role): Record<string, string | undefined> {
    if (role === 'traditional') return {}
    const [cert, key] = this.#certificateFiles
    const common = { TROOP_ROLE: role, TROOP_CLUSTER_CERT: cert, TROOP_CLUSTER_CERT_KEY: key }
    if (role === 'control_plane')
      return { ...common, TROOP_PROXY_LISTEN: 'off', TROOP_PROXY_LISTEN_SSL: 'off' }
    const address = this.#controlPlane?.linkAddress
    // The Admin UI sends people to the advertised host, and the proxy listens only on loopback.
    return { ...common, TROOP_CLUSTER_CONTROL_PLANE: address, TROOP_CLUSTER_ADVERTISE: address }
  }

  /**
   * Removes the added control and data planes. The next run does not start them, so its writes must not wait
   * for one that was killed.
   */
  async #removeAdded(): Promise<void> {
    for (const role of ['data_plane', 'control_plane'])
      await Promise.all(this.#nodes.filter((node) => node.role === role).map((node) => node.stop()))
    await this.#adding
    await this.#remove(this.#nodes.slice(this.#options.nodes))
  }

  async #remove(nodes: readonly LocalNode[]): Promise<void> {
    for (const added of nodes) {
      await added.stop()
      const name = await added.name()
      if (name) for (const node of this.#nodes) if (await node.prune(name)) break
    }
  }

  #restartExited(): void {
    for (const node of this.#exited) void this.#restart(node)
    this.#exited.clear()
  }

  /** Starts nodes in sequence: the first creates the datastore. */
  async #startAll(): Promise<void> {
    for (let number = 1; number <= this.#options.nodes; number++) await this.#startNode(number)
  }

  async #startNode(
    number: number,
    role: Role = 'traditional',
    nodes = this.#nodes,
    variables = {},
  ): Promise<void> {
    const isAdded = number > this.#options.nodes
    const workingDir = join(this.#dir, `node-${number}${isAdded ? `-${role.replace('_', '-')}` : ''}`)
    // A local copy from an earlier run may belong to a database that was reset since.
    if (isAdded) await rm(workingDir, { recursive: true, force: true })
    const listeners = await this.#chooseListeners(number, role)
    if (this.#stopping.signal.aborted) return
    const env = { ...this.#options.env, ...this.#variablesOf(role), ...variables }
    const node = new LocalNode({ number, role, workingDir, listeners, env })
    nodes[number - 1] = node
    try {
      await this.#start(node)
    } catch (error) {
      // Another program can take a port between the choice and the start.
      if (this.#stopping.signal.aborted || (await areFree(Object.values(listeners)))) throw error
      await this.#startNode(number, role, nodes, variables)
    }
  }

  async #start(node: LocalNode): Promise<void> {
    await node.start()
    const { number, proxy, admin } = node
    const urls = [proxy && `proxy ${proxy}`, admin && `admin ${admin}`].filter((text) => text !== '')
    this.#options.screen.print(`  node ${number} serves: ${urls.join(', ')}`)
  }

  async #printGettingStarted(echo: Echo): Promise<void> {
    const { keys, troop, directory } = this.#options
    const nodes = this.#nodes
    const hasExamples = await fetch(`${nodes[0]?.admin}/services/echo`).then(
      ({ ok }) => ok,
      () => false,
    )
    const moreFile = join(this.#dir, 'more.txt')
    const cluster = {
      nodes,
      echo,
      troop,
      directory,
      home: this.#home,
      hasExamples,
      hasKeys: !!keys,
      moreFile,
    }
    const pages = gettingStartedPages(cluster)
    if (!keys) await writeFile(moreFile, `${pages.slice(1).flat().join('\n').trim()}\n`)
    this.#pages = pages
    this.#printNextPage()
  }

  /** The first page follows the last one. There are none while the nodes start. */
  #printNextPage(): void {
    const page = this.#pages.shift()
    if (!page) return
    for (const line of page) this.#options.screen.print(line)
    this.#pages.push(page)
  }

  async #printPluginFolders(): Promise<void> {
    const { folders } = await this.#pluginCode()
    if (folders.length === 0 || this.#stopping.signal.aborted) return
    const shown = folders.map((folder) => shellPath(folder, this.#home))
    this.#options.screen.print(`Your plugins are reloaded when files change in ${shown.join(', ')}.`)
  }

  /** Reads the custom plugins from the nodes' configuration, which comes from this process' environment. */
  async #pluginCode(): Promise<PluginCode> {
    const { env } = this.#options
    const loaded = await loadConfig({ env }).catch(() => undefined)
    if (!loaded) return { versions: {}, folders: [] }
    const { custom_plugins: customPlugins } = loaded.config
    const versions = pluginVersions(customPlugins, loaded.path)
    return { versions: await versions, folders: await foldersOfPlugins(customPlugins, loaded.path) }
  }

  /** Stops at the first node that rejects the reload, as the rest would reject it for the same reason. */
  async #reloadPlugins(): Promise<void> {
    const { screen } = this.#options
    const done: number[] = []
    const changed = new Set<string>()
    for (const node of this.#nodes) {
      if (this.#stopping.signal.aborted) return
      try {
        const client = await NodeClient.find(node.dir.path)
        if (!client) continue
        const { plugins = [] } = await client.withConnection((control) => control.reload())
        for (const name of plugins) changed.add(name)
        done.push(node.number)
      } catch (error) {
        if (codeOf(error) === 'control-away') continue
        screen.print(`node ${node.number} continues unchanged: ${describeError(error)}`)
        const { hint } = error as { hint?: string }
        if (hint !== undefined) screen.print(`  ${hint}`)
        return
      }
    }
    const what = [...changed].map((name) => `the code of ${name} changed`)
    if (done.length > 0) screen.print([`reloaded node ${done.join(', ')}`, ...what].join('; '))
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stopping
    const overview = new Overview(this.#nodes)
    while (!signal.aborted) {
      const views = await overview.poll(signal)
      if (signal.aborted) return
      for (const { number, pid } of views) this.#recordProcess(this.#nodes[number - 1] as LocalNode, pid)
      this.#options.screen.show(views)
      await systemClock.sleep(watchIntervalMs, signal)
    }
  }

  #recordProcess(node: LocalNode, pid: number | undefined): void {
    if (pid !== undefined || node.isStarting) this.#exited.delete(node)
    else if (!this.#exited.has(node)) {
      this.#exited.add(node)
      const { keys, screen, troop } = this.#options
      const key = keys ? 'press r, or ' : ''
      screen.print('')
      screen.print(`node ${node.number} has exited; to restart it, ${key}run`)
      screen.print(`  ${restartCommand(node, { troop, home: this.#home })}`)
    }
  }

  async #restart(node: LocalNode): Promise<void> {
    const { screen } = this.#options
    try {
      screen.print(`starting node ${node.number} …`)
      await this.#start(node)
    } catch (error) {
      if (!this.#stopping.signal.aborted) screen.print(describeError(error))
    }
  }

  /** Returns the default ports, with free ones in place of those in use. */
  async #chooseListeners(number: number, role: Role): Promise<Record<string, string>> {
    const { env, screen } = this.#options
    const chosen: Record<string, string> = {}
    for (const [variable, port] of Object.entries(defaultPorts(number, role))) {
      const free = env[variable] === undefined && (await isPortFree(port)) ? port : await this.#sparePort()
      if (free !== port && env[variable] === undefined) screen.print(`  port ${port} is taken: using ${free}`)
      chosen[variable] = `127.0.0.1:${free}`
    }
    return chosen
  }
}

async function areFree(addresses: readonly string[]): Promise<boolean> {
  const ports = addresses.map((address) => Number(address.split(':')[1]))
  const free = await Promise.all(ports.map(isPortFree))
  return free.every(Boolean)
}
