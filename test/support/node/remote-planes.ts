// Remote data planes, as in a DMZ. Each runs in a network namespace from which it reaches its control plane
// and the upstream, but neither Postgres nor another data plane.

import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { readReceipt } from '../../../src/catalog/local-copy/receipt-file.ts'
import { readCopyId } from '../../../src/node/control/token.ts'
import { readName, workingDirAt } from '../../../src/node/host/working-dir.ts'
import { readFiles } from '../model/secret-search.ts'
import { NodeNetwork } from '../network/node-network.ts'
import { TcpProxy } from '../network/tcp-proxy.ts'
import { noKeys } from '../permissive-options.ts'
import { requireNamespaces } from '../programs/namespaces.ts'
import { runProgram } from '../programs/run-program.ts'
import { eventually } from '../wait.ts'
import type { NodeProcess, TestResponse } from './node-process.ts'
import { linkAddress, Planes } from './planes.ts'

/** Prints which of the addresses in its arguments accept a connection. */
const probe = `
  const accepts = (address) => new Promise((resolve) => {
    const [host, port] = address.split(':')
    net.connect(port, host).on('connect', () => resolve(address)).on('error', () => resolve([]))
  })
  Promise.all(process.argv.slice(1).map(accepts)).then((all) => {
    console.log(JSON.stringify(all.flat()))
    process.exit()
  })`

export class RemotePlanes {
  readonly planes: Planes
  readonly network: NodeNetwork
  readonly #upstream: TcpProxy
  readonly #wires = new Map<NodeProcess, TcpProxy>()

  private constructor(planes: Planes, network: NodeNetwork, upstream: TcpProxy) {
    this.planes = planes
    this.network = network
    this.#upstream = upstream
  }

  /** Skips the tests of `context` if this user may not create namespaces. */
  static async make(context: Mocha.Context, dataPlanesMax: number): Promise<RemotePlanes> {
    requireNamespaces(context)
    const [planes, network] = await Promise.all([Planes.make(), NodeNetwork.make(dataPlanesMax)])
    await network.separate()
    const upstream = await TcpProxy.to('127.0.0.1', planes.group.upstream.port, network.here)
    return new RemotePlanes(planes, network, upstream)
  }

  /** The upstream, as data planes reach it. */
  get upstreamUrl(): string {
    return `http://${this.network.here}:${this.#upstream.port}`
  }

  /**
   * Creates a data plane in the next namespace, without launching it.
   * @param controlPlane  a control plane, or a port of 127.0.0.1 that leads to one
   */
  async prepareDataPlane(
    controlPlane: NodeProcess | number,
    settings: JsonObject = {},
  ): Promise<NodeProcess> {
    const place = this.planes.dataPlanes.length
    const port =
      typeof controlPlane === 'number' ? controlPlane : Number(linkAddress(controlPlane).split(':')[1])
    const wire = await TcpProxy.to('127.0.0.1', port, this.network.here)
    const anyPort = `${this.network.addressOf(place)}:0`
    const node = await this.planes.prepareDataPlane(
      [`${this.network.here}:${wire.port}`],
      { proxy_listen: anyPort, proxy_listen_ssl: anyPort, status_listen: anyPort, ...settings },
      { through: this.network.through(place) },
    )
    this.#wires.set(node, wire)
    return node
  }

  async startDataPlane(controlPlane: NodeProcess | number, settings: JsonObject = {}): Promise<NodeProcess> {
    const node = await this.prepareDataPlane(controlPlane, settings)
    await node.launch()
    return node
  }

  /** Returns the TCP proxy between a data plane and its control plane. */
  wireOf(dataPlane: NodeProcess): TcpProxy {
    return this.#wires.get(dataPlane) as TcpProxy
  }

  /**
   * Closes the link of a data plane, and drops its connection attempts until `reconnect` is called on its TCP
   * proxy.
   */
  async cutOff(dataPlane: NodeProcess): Promise<void> {
    const from = dataPlane.output.length
    this.wireOf(dataPlane).cut()
    this.wireOf(dataPlane).isolate()
    await dataPlane.logged(/link to the control plane lost/, from)
  }

  /**
   * Checks the isolation: connects from each namespace to Postgres, to the other data planes, and, as a
   * positive control, to its own control plane.
   */
  async expectSeparated(): Promise<void> {
    const { dataPlanes, group } = this.planes
    const postgres = [group.database.host, this.network.here].map((host) => `${host}:${group.database.port}`)
    await Promise.all(
      dataPlanes.map(async (node, place) => {
        const link = `${this.network.here}:${this.wireOf(node).port}`
        const others = dataPlanes.flatMap((other) =>
          other === node ? [] : String(other.listeners.proxy_listen),
        )
        const [program, ...words] = [...this.network.through(place), process.execPath, '-e', probe]
        const reached = await runProgram(String(program), ...words, link, ...postgres, ...others)
        expect(JSON.parse(reached)).to.deep.equal([link])
      }),
    )
  }

  async remove(): Promise<void> {
    await this.planes.remove()
    await Promise.all([this.#upstream, ...this.#wires.values()].map((wire) => wire.stop()))
    this.network.remove()
  }
}

export async function nameOf(node: NodeProcess): Promise<string> {
  return String(await readName(workingDirAt(join(node.dir, 'work')).nameFile))
}

/** Returns the files of a node's working directory, and its output. */
export async function tracesOf(node: NodeProcess): Promise<Buffer[]> {
  return [...(await readFiles(join(node.dir, 'work'))), Buffer.from(node.output)]
}

/** Waits until this number of nodes reply through `controlPlane`, and have all changes. */
export function untilCurrent(controlPlane: NodeProcess, nodes: number): Promise<void> {
  return eventually(async () => {
    const { body, text } = await controlPlane.askGateway('GET', '/cluster?status=alive')
    const current = body.data?.filter(({ answers, lag }: JsonObject) => answers && lag === 0)
    expect(current?.length, text).to.equal(nodes)
  })
}

/** Waits until the node, if killed, could restart from its local copy. */
export function untilResumable(node: NodeProcess): Promise<void> {
  const { receiptFile, controlFile } = workingDirAt(join(node.dir, 'work'))
  return eventually(async () => {
    const receipt = await readReceipt(receiptFile, await readCopyId(controlFile), noKeys())
    expect(receipt?.leaseEndsAt ?? 0, `the lease in ${receiptFile}`).to.be.above(0)
  })
}

/** Makes a change that all nodes must confirm, and returns the response body. */
export async function writeToAll(
  controlPlane: NodeProcess,
  line: string,
  body?: JsonObject,
): Promise<TestResponse['body']> {
  const [method, path] = line.split(' ') as [string, string]
  const answer = await controlPlane.askGateway(method, path, body)
  expect(answer.status, `${line}: ${answer.text}`).to.be.below(300)
  expect(answer.headers.get('x-troop-applied'), `${line}: ${answer.text}`).to.match(/^(\d+)\/\1$/)
  return answer.body
}

/** Adds the entities of a file, which all nodes must confirm. */
export async function applyToAll(controlPlane: NodeProcess, file: JsonObject): Promise<void> {
  const text = JSON.stringify({ _format_version: '3.0', ...file })
  await writeToAll(controlPlane, 'POST /config/apply', { files: [{ name: 'kong.json', text }] })
}
