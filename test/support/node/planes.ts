// Starts control planes and data planes with one shared certificate, on one new database.
import { randomBytes } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { makeSelfSigned } from '../../../src/node/host/self-signed.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { freeAddress } from '../network/free-port.ts'
import { NodeGroup } from './node-group.ts'
import { type Launch, NodeProcess, patientCluster } from './node-process.ts'

const dayMs = 24 * 60 * 60 * 1000

export function sharedPair(validTo = Date.now() + 365 * dayMs) {
  return makeSelfSigned({
    validFrom: Date.now() - 365 * dayMs,
    validTo,
    serial: randomBytes(16).toString('hex'),
  })
}

export class Planes {
  /** Has the control planes, the database and the upstream. */
  readonly group: NodeGroup
  readonly dataPlanes: NodeProcess[] = []
  /** Holds the files of certificates. */
  readonly dir: string
  /** The settings that point to the shared certificate. */
  certificate: JsonObject = {}

  private constructor(group: NodeGroup, dir: string) {
    this.group = group
    this.dir = dir
  }

  static async make(database?: TestDatabase): Promise<Planes> {
    const planes = new Planes(await NodeGroup.make(database), await mkdtemp(join(tmpdir(), 'troop-planes-')))
    planes.certificate = await planes.writePair('shared', sharedPair())
    return planes
  }

  /** Returns the settings that point to the files. */
  async writePair(name: string, { certificate, key }: { certificate: string; key: string }) {
    const settings = {
      cluster_cert: join(this.dir, `${name}.crt`),
      cluster_cert_key: join(this.dir, `${name}.key`),
    }
    await writeFile(settings.cluster_cert, certificate)
    await writeFile(settings.cluster_cert_key, key)
    return settings
  }

  /** The node has no proxy, and keeps its port for data planes when it is launched again. */
  async startControlPlane(settings: JsonObject = {}, how: Launch = {}): Promise<NodeProcess> {
    const cluster = {
      ...patientCluster,
      data_plane_listen: await freeAddress(),
      ...(settings.cluster as object),
    }
    const closed = { proxy_listen: 'off', proxy_listen_ssl: 'off' }
    const all = { role: 'control_plane', ...closed, ...this.certificate, ...settings, cluster }
    return this.group.start(all, how)
  }

  /**
   * Creates a data plane without launching it.
   * @param controlPlanes  control planes, or addresses that lead to them
   */
  async prepareDataPlane(
    controlPlanes: readonly (NodeProcess | string)[],
    settings: JsonObject = {},
    how: Launch = {},
  ): Promise<NodeProcess> {
    const unused = {
      postgres: undefined,
      admin_listen: undefined,
      admin_api_listen: undefined,
      cluster_listen: undefined,
    }
    const own = {
      role: 'data_plane',
      cluster_control_plane: controlPlanes.map((one) => (typeof one === 'string' ? one : linkAddress(one))),
      status_listen: '127.0.0.1:0',
      cluster: patientCluster,
    }
    const all = { ...unused, ...own, ...this.certificate, ...settings } as unknown as JsonObject
    const node = await NodeProcess.prepare(this.group.database, all, how)
    this.dataPlanes.push(node)
    return node
  }

  async startDataPlane(...options: Parameters<Planes['prepareDataPlane']>): Promise<NodeProcess> {
    const node = await this.prepareDataPlane(...options)
    await node.launch()
    return node
  }

  async remove(): Promise<void> {
    await Promise.all(this.dataPlanes.map((node) => node.remove()))
    await this.group.remove()
    await rm(this.dir, { recursive: true, force: true })
  }
}

export function linkAddress(controlPlane: NodeProcess): string {
  return controlPlane.listeners.data_plane_listen as string
}
