// Machines with a network namespace and a host name each, their Postgres, and nginx in front of the Admin
// APIs.
import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { NodeNetwork } from '../../support/network/node-network.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { type TestKey, testKey } from '../../support/node/keyring.ts'
import { type Launch, NodeProcess, patientCluster } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { onHost } from '../../support/programs/namespaces.ts'
import { Nginx } from '../../support/programs/nginx.ts'
import { runProgram } from '../../support/programs/run-program.ts'

export type Role = 'control_plane' | 'data_plane' | 'traditional'

export interface Machine {
  readonly role: Role
  readonly host: string
  readonly address: string
  readonly node: NodeProcess
}

interface Site {
  readonly planes: Planes
  readonly network: NodeNetwork
  readonly postgres: TcpProxy
  readonly nginx: Nginx
  readonly how: Launch
}

/** Each machine has its own network, so all can use the same ports. */
export const ports = { proxy: 8000, admin: 8002, link: 8005, status: 8100, cluster: 7946 }
export const adminToken = 'the-token-of-a-day-of-autoscaling'

/** The first machines of a fleet must be its control planes. */
const controlPlanePlaces = [0, 1]
/** No address is used twice, so a response always has one possible sender. */
const machinesMax = 30
/** Each write waits this long for a node that has just been cut off. */
const cluster = { ...patientCluster, ack_timeout: '2s' }

export class Fleet {
  readonly machines = new Set<Machine>()
  /** The content of an up-to-date key file. */
  keys: readonly [TestKey, ...TestKey[]] = [testKey('first')]
  readonly #site: Site
  #made = 0
  #image: string | undefined

  private constructor(site: Site) {
    this.#site = site
  }

  static async make(resources: AsyncDisposableStack, nginxProgram: string, how: Launch): Promise<Fleet> {
    const network = resources.adopt(await NodeNetwork.make(machinesMax), (made) => made.remove())
    const planes = resources.adopt(await Planes.make(), (made) => made.remove())
    const { database } = planes.group
    // The nodes migrate for themselves, and a new datastore takes the first key.
    await database.query('drop schema public cascade; create schema public')
    const postgres = await TcpProxy.to(database.host, database.port, network.here)
    resources.defer(() => postgres.stop())
    const nginx = await Nginx.start(nginxProgram, ({ port }) => balancerOf(network, port))
    resources.defer(() => nginx.stop())
    return new Fleet({ planes, network, postgres, nginx, how })
  }

  get adminUrl(): string {
    return this.#site.nginx.url
  }

  withRole(...roles: readonly Role[]): Machine[] {
    return [...this.machines].filter(({ role }) => roles.includes(role))
  }

  /** Creates a machine, from the image if there is one. Its node is not launched. */
  async add(role: Role): Promise<Machine> {
    const { network, how } = this.#site
    const place = this.#made++
    if (place >= machinesMax) throw new Error(`all ${machinesMax} namespaces are used`)
    const [host, address] = [`${role.replace('_', '-')}-${place}`, network.addressOf(place)]
    const node = await this.#prepare(role, address, {
      ...how,
      through: [...network.through(place), ...onHost(host)],
    })
    const machine = { role, host, address, node }
    await node.configure({ keyring_keys_file: join(node.dir, 'keys') })
    await this.writeKeyFile(machine)
    if (this.#image) await runProgram('cp', '-a', this.#image, join(node.dir, 'work'))
    this.machines.add(machine)
    return machine
  }

  /** Copies the working directory of a running node at one instant, as a snapshot of its disk does. */
  async takeImage({ node }: Machine): Promise<void> {
    this.#image = join(this.#site.planes.dir, 'image')
    node.signal('SIGSTOP')
    await runProgram('cp', '-a', join(node.dir, 'work'), this.#image)
    node.signal('SIGCONT')
  }

  async writeKeyFile({ node }: Machine): Promise<void> {
    const path = join(node.dir, 'keys')
    await writeFile(`${path}.new`, this.keys.map(({ text }) => `${text}\n`).join(''), { mode: 0o600 })
    await rename(`${path}.new`, path)
  }

  /** Drops the packets between a machine and the cluster, until `mend`. Clients still reach the machine. */
  cutOff({ address }: Machine): Promise<void> {
    const open = `{ ${ports.proxy}, ${ports.status} }`
    return this.#site.network.drop(
      `ip saddr ${address} tcp sport != ${open}`,
      `ip daddr ${address} tcp dport != ${open}`,
    )
  }

  mend(): Promise<void> {
    return this.#site.network.drop()
  }

  async #prepare(role: Role, address: string, how: Launch): Promise<NodeProcess> {
    const { planes, network, postgres } = this.#site
    const common = {
      role,
      cluster,
      proxy_listen: `${address}:${ports.proxy}`,
      proxy_listen_ssl: 'off',
      status_listen: `${address}:${ports.status}`,
    }
    const links = controlPlanePlaces.map((place) => `${network.addressOf(place)}:${ports.link}`)
    if (role === 'data_plane') return planes.prepareDataPlane(links, common, how)
    const ofControlPlane: JsonObject = {
      ...planes.certificate,
      proxy_listen: 'off',
      admin_listen: `${address}:${ports.admin}`,
      admin_api_token: adminToken,
    }
    const node = await NodeProcess.prepare(
      { ...planes.group.database, host: network.here, port: postgres.port },
      {
        ...common,
        cluster_listen: `${address}:${ports.cluster}`,
        ...(role === 'control_plane' && ofControlPlane),
      },
      how,
    )
    planes.group.nodes.push(node)
    return node
  }
}

/**
 * nginx keeps its default buffers and retries. With `max_fails`, it would avoid a restarted node for 10 s.
 */
function balancerOf(network: NodeNetwork, port: number): string {
  const servers = controlPlanePlaces.map(
    (place) => `server ${network.addressOf(place)}:${ports.admin} max_fails=0;`,
  )
  return `
    upstream admin { ${servers.join(' ')} }
    server {
      listen 127.0.0.1:${port};
      location / { proxy_pass http://admin; proxy_set_header Host $http_host; }
    }`
}
