// The protocol of Go plugin servers. A frame is a 4-byte little-endian length, followed by its content.
// During a phase the server sends two frames for each call, its name and its arguments, and gets one back.
import protobuf from 'protobufjs/minimal.js'
import { toData } from '../lua/runtime/values.ts'
import type { Codec } from './protobuf-codecs.ts'
import { codecsOf, command, started } from './protobuf-messages.ts'
import type { Channel, PdkCall, Protocol, Wire } from './wire.ts'

const headBytes = 4
const emptyFrame = Buffer.alloc(headBytes)
/** The longest name in the PDK has less than half of this. */
const nameBytesMax = 100

export const protobufProtocol: Protocol = {
  measure: (data) => headBytes + (data.length < headBytes ? 0 : data.readUInt32LE()),
  open,
}

function open(channel: Channel): Wire {
  async function request(value: object): Promise<Buffer> {
    channel.write(encodeFrame(command, value))
    return channel.read()
  }

  /** An empty name ends the phase, and the response to the command follows it. */
  async function step(codec: Codec, value: unknown): Promise<PdkCall | undefined> {
    channel.write(encodeFrame(codec, value))
    const name = (await channel.read()).toString('latin1', headBytes, headBytes + nameBytesMax)
    const frame = await channel.read()
    return name === '' ? undefined : { name, args: decodeFrame(codecsOf(name).args, frame) as unknown[] }
  }

  return {
    async start(plugin, config) {
      const frame = await request({ start: { plugin, config } })
      const { status } = decodeFrame(started, frame) as { status?: { id: number } }
      if (!status) throw new TypeError('the server did not start an instance')
      return status.id
    },
    close: (instance) => request({ close: instance }),
    begin: (instance, phase) => step(command, { begin: { instance, phase } }),
    reply({ name }, { value }) {
      const isBody = name.endsWith('.get_raw_body') && typeof value === 'string'
      return step(codecsOf(name).result, isBody ? Buffer.from(value, 'latin1') : toData(value))
    },
    // The plugin waits for a reply, and then closes the connection.
    leave() {
      channel.write(emptyFrame)
      channel.close()
    },
    probe: () => request({ names: {} }),
  }
}

function decodeFrame(codec: Codec, frame: Buffer): unknown {
  return codec.read(protobuf.Reader.create(frame).skip(headBytes), frame.length - headBytes)
}

export function encodeFrame(codec: Codec, value: unknown): Buffer {
  if (value == null) return emptyFrame
  const writer = protobuf.Writer.create()
  codec.write(writer, value)
  // A codec writes the length as a varint, which the frame's head replaces.
  const content = protobuf.Reader.create(writer.finish()).bytes()
  const frame = Buffer.allocUnsafe(headBytes + content.length)
  frame.writeUInt32LE(content.length)
  frame.set(content, headBytes)
  return frame
}
