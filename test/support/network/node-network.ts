// Gives each node its own network namespace, connected by a bridge that can drop packets silently, as between
// real machines. The namespaces disappear however this process exits, because each is held by a process that
// reads a pipe from this process.
import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { networkInterfaces } from 'node:os'
import { promisify } from 'node:util'
import { systemRandom } from '../../../src/base/random.ts'
import { nextEvent } from '../wait.ts'

const run = promisify(execFile)

export class NodeNetwork {
  /** The address at which nodes reach this process. */
  readonly here: string
  readonly #net: string
  readonly #holders: ChildProcess[]

  private constructor(net: string, holders: ChildProcess[]) {
    this.#net = net
    this.here = `${net}.254`
    this.#holders = holders
  }

  /** Creates namespaces for the given number of nodes. */
  static async make(nodes: number): Promise<NodeNetwork> {
    const holders = await Promise.all(Array.from({ length: nodes + 1 }, holdNamespace))
    const network = new NodeNetwork(unusedNet(), holders)
    try {
      await network.#connect()
      return network
    } catch (error) {
      network.remove()
      throw error
    }
  }

  addressOf(node: number): string {
    return `${this.#net}.${node + 1}`
  }

  /** The command prefix that runs a program in the node's namespace. */
  through(node: number): readonly string[] {
    return ['nsenter', '--net', '--target', this.pidOf(node)]
  }

  /** The process that holds the node's namespace. */
  pidOf(node: number): string {
    return String(this.#holders[node]?.pid)
  }

  /** From now on, drops exactly the packets that match one of these nftables rules. */
  async drop(...rules: readonly string[]): Promise<void> {
    const chain = 'type filter hook forward priority 0; policy accept;'
    const lines = rules.map((rule) => `${rule} drop;`).join(' ')
    const table = `add table bridge faults; delete table bridge faults; table bridge faults { chain forward { ${chain} ${lines} }; }`
    await this.#inHub('nft', table)
  }

  /** From now on the nodes reach only this process, and not each other. */
  async separate(): Promise<void> {
    for (let node = 0; node < this.#holders.length - 1; node++)
      await this.#inHub('ip', 'link', 'set', `node${node}`, 'type', 'bridge_slave', 'isolated', 'on')
  }

  /** Limits the traffic to a node. A packet waits at most 100 ms, as in the queue of a router. */
  async throttle(node: number, kilobitsPerSecond: number): Promise<void> {
    const bucket = ['tbf', 'rate', `${kilobitsPerSecond}kbit`, 'burst', '4kb', 'latency', '100ms']
    await this.#inHub('tc', 'qdisc', 'replace', 'dev', `node${node}`, 'root', ...bucket)
  }

  /** Returns the nftables rule that matches packets from one node to another. */
  between(from: number, to: number): string {
    return `ip saddr ${this.addressOf(from)} ip daddr ${this.addressOf(to)}`
  }

  remove(): void {
    for (const holder of this.#holders) holder.stdin?.end()
  }

  get #hub(): number {
    return this.#holders.at(-1)?.pid as number
  }

  async #connect(): Promise<void> {
    await this.#inHub('ip', 'link', 'add', 'bridge', 'type', 'bridge')
    await this.#inHub('ip', 'link', 'set', 'bridge', 'up')
    const name = `troop${systemRandom.hex(3)}`
    await this.#plug(['ip'], name, this.here, 'here', process.pid)
    for (const [node, holder] of this.#holders.slice(0, -1).entries()) {
      const inside = ['nsenter', '--net', '--target', String(holder.pid), 'ip']
      await run(inside[0] as string, [...inside.slice(1), 'link', 'set', 'lo', 'up'])
      await this.#plug(inside, 'node', this.addressOf(node), `node${node}`, holder.pid as number)
    }
  }

  /** Connects the bridge to the namespace of a process. */
  async #plug(
    ip: readonly string[],
    name: string,
    address: string,
    port: string,
    pid: number,
  ): Promise<void> {
    const [program, ...words] = ip as [string, ...string[]]
    const there = (...more: string[]) => run(program, [...words, ...more])
    await this.#inHub(
      'ip',
      'link',
      'add',
      'name',
      port,
      'type',
      'veth',
      'peer',
      'name',
      name,
      'netns',
      `${pid}`,
    )
    await this.#inHub('ip', 'link', 'set', port, 'master', 'bridge')
    await this.#inHub('ip', 'link', 'set', port, 'up')
    await there('address', 'add', `${address}/24`, 'dev', name)
    await there('link', 'set', name, 'up')
  }

  async #inHub(program: string, ...words: string[]): Promise<void> {
    await run('nsenter', ['--net', '--target', `${this.#hub}`, program, ...words])
  }
}

/** Other tests may have networks at the same time. */
function unusedNet(): string {
  const net = `10.77.${Math.floor(systemRandom.fraction() * 256)}`
  const used = Object.values(networkInterfaces()).flat()
  return used.some((one) => one?.address.startsWith(`${net}.`)) ? unusedNet() : net
}

async function holdNamespace(): Promise<ChildProcess> {
  const holder = spawn('unshare', ['--net', 'sh', '-c', 'echo; exec cat'], {
    stdio: ['pipe', 'pipe', 'ignore'],
  })
  await nextEvent(holder.stdout as NodeJS.ReadableStream, 'data')
  holder.stdout?.resume()
  holder.unref()
  return holder
}
