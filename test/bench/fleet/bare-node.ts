// The floor of a node's CPU time: a process that does only the I/O which the protocols demand. It probes and
// answers over TLS, and reads the head of the log. For a write it gets an announcement, a notification and a
// push, tells a thread, and flushes a receipt before it answers. It checks nothing and keeps no local copy.
import { once } from 'node:events'
import { constants, open } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { Worker } from 'node:worker_threads'
import pg from 'pg'
import { encodeFrame, FrameDecoder } from '../../../src/base/rpc/wire.ts'
import { portOf, ThreadRpc } from '../../../src/base/threads/thread-rpc.ts'
import { profiles } from '../../../src/cluster/membership/profile.ts'
import { type ClusterKey, parseKeys } from '../../../src/cluster/transport/keys.ts'
import { connectPsk, createPskServer } from '../../../src/cluster/transport/tls.ts'
import type { DatastoreAddress } from '../../support/node/node-process.ts'

export type BareNode = typeof bareNode

interface Message {
  readonly kind: 'probe' | 'ack' | 'announce' | 'push' | 'applied'
  readonly text?: string
}

/** The frames are about as long as the real ones. */
const padding = { probe: 85, ack: 210, announce: 5, push: 900, applied: 95 }
const frameBytesMax = 4096
const headIntervalMs = 1000
const headQuery = `select position, encode(digest, 'hex') as digest from events order by position desc limit 1`

const [datastore = '', receiptPath = ''] = process.argv.slice(2)
const client = new pg.Client(JSON.parse(datastore) as DatastoreAddress)
const receipt = await open(receiptPath, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC)
const block = Buffer.alloc(4096)
const worker = new Worker(`require('node:worker_threads').parentPort.on('message', () => {})`, {
  eval: true,
  execArgv: ['--input-type=commonjs'],
})
const keys = parseKeys([Buffer.alloc(32, 'floor').toString('base64')])
const peers: TLSSocket[] = []
let probeTimeout: NodeJS.Timeout | undefined
let onApplied = () => {}

const bareNode = {
  /** Connects to the nodes at `ports`, and returns the port of this one. */
  async start(ports: readonly number[]): Promise<number> {
    await client.connect()
    await client.query('listen floor')
    for (const port of ports) {
      const socket = connectPsk({ host: '127.0.0.1', port }, keys[0] as ClusterKey)
      await once(socket, 'secureConnect')
      addPeer(socket)
    }
    const handshakes = createPskServer(() => keys, { onTrusted: addPeer, onRefused() {} })
    const server = createServer((socket) => handshakes.emit('connection', socket.setNoDelay(true)))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    let probes = 0
    setInterval(() => probe(peers[probes++ % peers.length]), profiles.lan.probeIntervalMs)
    setInterval(() => void client.query(headQuery), headIntervalMs)
    return (server.address() as AddressInfo).port
  },

  /** Resolves when all other nodes have answered. */
  async write(): Promise<void> {
    for (const peer of peers) send(peer, 'announce')
    await client.query(`notify floor, '1'`)
    let missing = peers.length
    await new Promise<void>((resolve) => {
      onApplied = () => --missing === 0 && resolve()
      for (const peer of peers) send(peer, 'push')
    })
  },
}

function addPeer(socket: TLSSocket): void {
  const decoder = new FrameDecoder(frameBytesMax)
  peers.push(socket)
  // Other nodes end at the same time as this one.
  socket.on('error', () => {})
  socket.on('data', (chunk: Buffer) => {
    for (const message of decoder.push(chunk)) receive(socket, message as Message)
  })
}

function probe(peer: TLSSocket | undefined): void {
  if (!peer) return
  send(peer, 'probe')
  probeTimeout = setTimeout(() => {}, profiles.lan.probeTimeoutMs)
}

function receive(from: TLSSocket, message: Message): void {
  if (message.kind === 'probe') send(from, 'ack')
  else if (message.kind === 'ack') clearTimeout(probeTimeout)
  else if (message.kind === 'applied') onApplied()
  else if (message.kind === 'push') {
    worker.postMessage(message)
    void receipt.write(block, 0, block.length, 0).then(() => send(from, 'applied'))
  }
}

function send(to: TLSSocket, kind: Message['kind']): void {
  to.write(encodeFrame({ kind, text: 'x'.repeat(padding[kind]) }, frameBytesMax))
}

new ThreadRpc(portOf(process), bareNode, ({ message }) => new Error(message))
process.on('disconnect', () => process.exit())
process.send?.({ method: 'ready', args: [] })
