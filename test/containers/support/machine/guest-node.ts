// A node in the test machine, and the control group that systemd or Docker has put it in.
import { systemClock } from '../../../../src/base/clock.ts'
import { Exposition } from '../../../support/node/exposition.ts'
import { until } from '../../../support/wait.ts'
import type { Guest } from './guest.ts'

export interface GuestNodeOptions {
  /** The node's main process. */
  readonly pid: number
  /** The address that serves `/ready` and `/metrics`, in the node's network namespace. */
  readonly status: string
  /** curl's options for the Admin API, followed by its URL in the node's network namespace. */
  readonly admin: string
  /** curl's options for the proxy, followed by its URL as seen from the test machine. */
  readonly proxy: string
}

export interface Reply {
  readonly status: number
  readonly body: string
}

const mb = 2 ** 20

/** Each check starts processes in the guest, which take CPU time from the node. */
export const pause = () => systemClock.sleep(1000)

export class GuestNode {
  readonly guest: Guest
  /** The directory of the node's control group. */
  readonly group: string
  readonly #options: GuestNodeOptions

  /** Resolves once the node is ready. Rejects if it exits first. */
  static async attach(guest: Guest, options: GuestNodeOptions): Promise<GuestNode> {
    const group = await guest.run(`cut -d: -f3 /proc/${options.pid}/cgroup`)
    const node = new GuestNode(guest, `/sys/fs/cgroup${group}`, options)
    const probe = `${node.#curl} --fail ${options.status}/ready > /dev/null`
    await guest.run(`until ${probe}; do kill -0 ${options.pid}; sleep 1; done`)
    return node
  }

  private constructor(guest: Guest, group: string, options: GuestNodeOptions) {
    this.guest = guest
    this.group = group
    this.#options = options
  }

  /** Sends requests to the proxy, all at once, and returns their status codes. 0 means no response. */
  async call(path: string, count = 1): Promise<number[]> {
    const options = `--parallel --parallel-immediate --parallel-max ${count} -o /dev/null -w '%{http_code} '`
    const codes = await this.guest.run(
      `curl -s ${options} ${this.#options.proxy}${path}?[1-${count}] || true`,
    )
    return codes.split(' ').map(Number)
  }

  /** Posts a JSON file of the guest to the Admin API. The status is 0 if there is no response. */
  async post(path: string, file: string): Promise<Reply> {
    const request = `--json @${file} -w '%{http_code}' ${this.#options.admin}${path}`
    const output = await this.guest.run(`${this.#curl} ${request} || true`)
    return { status: Number(output.slice(-3)), body: output.slice(0, -3) }
  }

  /** Returns the sum of all series of a metric. */
  async metric(name: string): Promise<number> {
    const text = await this.guest.run(`${this.#curl} --fail ${this.#options.status}/metrics`)
    return new Exposition(`${text}\n`).samples(name).reduce((sum, { value }) => sum + value, 0)
  }

  /** Returns the entries of one of the group's files, such as `memory.stat`. */
  async counters(file: string): Promise<Record<string, number>> {
    const lines = (await this.guest.run(`cat ${this.group}/${file}`)).split('\n')
    return Object.fromEntries(lines.map((line) => line.split(' ')).map(([name, n]) => [name, Number(n)]))
  }

  /** The memory of the group that the kernel cannot reclaim. */
  async unreclaimableMb(): Promise<number> {
    const stat = await this.counters('memory.stat')
    const sum = (...names: string[]) => names.reduce((total, name) => total + Number(stat[name]), 0)
    return (sum('anon', 'shmem', 'sock', 'kernel') - sum('slab_reclaimable')) / mb
  }

  /** Runs a command in the node's control group, which is then charged for the memory that it allocates. */
  runInGroup(command: string): Promise<string> {
    return this.guest.run(`echo $BASHPID > ${this.group}/cgroup.procs; exec ${command}`)
  }

  /** Resolves once the node runs a job, which has a process of its own. */
  async jobStarted(): Promise<void> {
    const search = `sed 's,.*,/proc/&/cmdline,' ${this.group}/cgroup.procs | xargs grep -l configuration-child || true`
    await until(async () => (await this.guest.run(search)) !== '', { pause })
  }

  /**
   * Sends requests, and keeps them open by freezing the service. Calls `action` once the node has received
   * all of them, and then lets the service respond. Returns their status codes.
   */
  async holdRequests(count: number, action = async () => {}): Promise<number[]> {
    const received = () => this.metric('troop_requests_total')
    const earlier = await received()
    await this.guest.run('systemctl freeze nginx')
    const codes = this.call('/orders', count)
    try {
      await until(async () => (await received()) >= earlier + count, { pause })
      await action()
    } finally {
      await this.guest.run('systemctl thaw nginx')
    }
    return codes
  }

  /** Resolves once the proxy no longer accepts connections. Rejects if the node exits first. */
  async stoppedListening(): Promise<void> {
    const listeners = `nsenter --target ${this.#options.pid} --net ss -Hltn sport = :8000`
    await until(async () => (await this.guest.run(listeners)) === '', { pause })
  }

  get #curl(): string {
    return `nsenter --target ${this.#options.pid} --net curl --silent`
  }
}
