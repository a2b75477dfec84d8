// Tests connections to misbehaving LDAP directories.
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { createSecureContext, TLSSocket } from 'node:tls'
import { expect } from 'chai'
import { systemClock } from '../../../../src/base/clock.ts'
import { codeOf } from '../../../../src/base/errors.ts'
import { element, integer, text } from '../../../../src/base/net/der.ts'
import { Directory, type DirectoryOptions } from '../../../../src/plugins/shipped/ldap-auth/directory.ts'
import { endpointOf } from '../../../../src/plugins/shipped/ldap-auth/ldap-authenticator.ts'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { nextEvent } from '../../../support/wait.ts'

describe('LDAP client', () => {
  let server: Server
  let directory: Directory
  let connections: number

  /** @param hear  handles the messages of one connection, the first of which has the id 1 */
  const start = async (
    hear: (socket: Socket, id: number) => void,
    options: Partial<DirectoryOptions> = {},
  ) => {
    connections = 0
    server = createServer((socket) => {
      connections++
      socket.on('error', () => {})
      socket.on('data', (bytes) => hear(socket, bytes[4] as number))
    })
    server.listen(0, '127.0.0.1')
    await nextEvent(server, 'listening')
    const { port } = server.address() as AddressInfo
    directory = new Directory({
      host: '127.0.0.1',
      port,
      encryption: 'none',
      verify: false,
      timeoutMs: 5000,
      keepaliveMs: 60_000,
      clock: systemClock,
      context: () => createSecureContext({ ca: certificate }),
      ...options,
    })
  }

  afterEach(async () => {
    directory.stop()
    server.close()
    await nextEvent(server, 'close')
  })

  const ask = () => directory.isRight('cn=x', 'password')
  const failure = async () => {
    const error: Error = await ask().then(
      (isRight) => expect.fail(`it was told: ${isRight}`),
      (error) => error,
    )
    expect(codeOf(error)).equal('directory-away')
    return String((error.cause as Error).message)
  }

  const answers: [code: number, isRight: boolean | undefined][] = [
    [0, true],
    [49, false],
    [32, false],
    [53, false],
    [1, undefined],
    [8, undefined],
    [10, undefined],
    [13, undefined],
    [51, undefined],
    [52, undefined],
    [80, undefined],
  ]
  for (const [code, isRight] of answers) {
    const what = { true: 'a correct password', false: 'a wrong password', undefined: 'an error' }[
      String(isRight)
    ]
    it(`treats result code ${code} as ${what}`, async () => {
      await start((socket, id) => socket.write(ldapResponse(id, bind, code)))
      if (isRight === undefined) expect(await failure()).equal(`result code ${code}: because`)
      else expect(await ask()).equal(isRight)
    })
  }

  it('parses a response that arrives byte by byte', async () => {
    await start(async (socket, id) => {
      for (const byte of ldapResponse(id, bind, 0)) {
        socket.write(Buffer.from([byte]))
        await new Promise((resolve) => setImmediate(resolve))
      }
    })
    expect(await ask()).equal(true)
  })

  const strange: [what: string, bytes: (id: number) => Buffer, message: RegExp][] = [
    ['of another request', (id) => ldapResponse(id + 1, bind, 0), /does not match the request/],
    ['of another kind', (id) => ldapResponse(id, extended, 0), /does not match the request/],
    ['that is not LDAP', () => Buffer.from('HTTP/1.1 200 OK\r\n\r\n'.repeat(20)), /invalid LDAP message/],
    ['that has no end', () => Buffer.from([0x30, 0x84, 0x7f, 0xff, 0xff, 0xff]), /invalid LDAP message/],
  ]
  for (const [what, bytes, message] of strange) {
    it(`rejects a response ${what}, and opens another connection for the next login`, async () => {
      await start((socket, id) => socket.write(connections === 1 ? bytes(id) : ldapResponse(id, bind, 0)))
      expect(await failure()).match(message)
      expect(await ask()).equal(true)
    })
  }

  it('replaces an idle connection that the directory has closed, without an error', async () => {
    await start((socket, id) => {
      if (connections === 1 && id === 2) socket.destroy()
      else socket.write(ldapResponse(id, bind, 0))
    })
    expect(await ask()).equal(true)
    expect(await ask()).equal(true)
    expect(connections).equal(2)
  })

  it('reports an unavailable directory if every connection closes before a response', async () => {
    await start((socket) => socket.destroy())
    expect(await failure()).match(/closed|ECONNRESET/)
    expect(connections).equal(1)
  })

  it('closes a connection after an unexpected message', async () => {
    await start((socket, id) => {
      // The second message would be mistaken for the response to the next bind.
      socket.write(Buffer.concat([ldapResponse(id, bind, 49), ldapResponse(id + 1, bind, 0)]))
    })
    expect(await ask()).equal(false)
    expect(await ask()).equal(false)
    expect(connections).equal(2)
  })

  it('opens at most 16 connections, and queues further logins', async () => {
    const waiting: (() => void)[] = []
    let full = Promise.withResolvers<void>()
    await start((socket, id) => {
      waiting.push(() => socket.write(ldapResponse(id, bind, 0)))
      if (waiting.length === 16) full.resolve()
    })
    const asked = Promise.all(Array.from({ length: 48 }, ask))
    for (let round = 1; round <= 3; round++) {
      await full.promise
      full = Promise.withResolvers()
      for (const tell of waiting.splice(0)) tell()
    }
    expect(await asked).deep.equal(Array.from({ length: 48 }, () => true))
    expect(connections).equal(16)
  })

  it('reports an unavailable directory after the timeout, also repeatedly', async () => {
    await start(() => {}, { timeoutMs: 20 })
    expect(await failure()).equal('no answer within 20 ms')
    expect(await failure()).equal('no answer within 20 ms')
    expect(connections).equal(2)
  })

  it('rejects waiting and new logins after a stop', async () => {
    await start(() => directory.stop())
    expect(await failure()).equal('the connection was closed')
    expect(await failure()).equal('the plugin is stopping')
    expect(directory.isUnused).equal(true)
  })

  /** Responds to every bind with `code`, once it is encrypted. */
  const encrypt = (socket: Socket, code: number) => {
    socket.removeAllListeners('data')
    const encrypted = new TLSSocket(socket, { isServer: true, cert: certificate, key: certificateKey })
    encrypted.on('error', () => {})
    encrypted.on('data', (bytes: Buffer) => encrypted.write(ldapResponse(bytes[4] as number, bind, code)))
  }

  describe('LDAP client over TLS', () => {
    /** Makes the server begin with a TLS handshake. */
    const startEncrypted = async (options: Partial<DirectoryOptions>) => {
      await start(() => {}, { encryption: 'tls', ...options })
      server.on('connection', (socket) => encrypt(socket, 0))
    }

    it('binds, and reuses the connection', async () => {
      await startEncrypted({ verify: true, host: 'localhost' })
      for (let i = 0; i < 2; i++) expect(await ask()).equal(true)
      expect(connections).equal(1)
    })

    it('sends no password if the certificate has another name', async () => {
      await startEncrypted({ verify: true })
      expect(await failure()).match(/does not match certificate/)
    })

    for (const [port, start_tls, encryption] of [
      [636, false, 'tls'],
      [636, true, 'tls'],
      [3269, false, 'tls'],
      [389, true, 'starttls'],
      [389, false, 'none'],
    ] as const) {
      it(`uses ${encryption} encryption for port ${port} and start_tls=${start_tls}`, () => {
        const config = { ldap_host: 'localhost', ldap_port: port, start_tls, timeout: 1000 }
        expect(endpointOf(config)).include({ port, encryption })
        expect(endpointOf({ ...config, ldaps: true })).include({ port, encryption: 'tls' })
      })
    }
  })

  describe('LDAP client with StartTLS', () => {
    it('encrypts the connection, and verifies the certificate if configured', async () => {
      const verified = { encryption: 'starttls', verify: true, host: 'localhost' } as const
      await start((socket, id) => {
        socket.write(ldapResponse(id, extended, 0))
        encrypt(socket, 0)
      }, verified)
      expect(await ask()).equal(true)
      expect(await ask()).equal(true)
      expect(connections).equal(1)
    })

    it('sends no password if the certificate has another name', async () => {
      await start(
        (socket, id) => {
          socket.write(ldapResponse(id, extended, 0))
          encrypt(socket, 0)
        },
        { encryption: 'starttls', verify: true },
      )
      expect(await failure()).match(/does not match certificate/)
    })

    it('sends no password if the directory rejects StartTLS', async () => {
      const seen: number[] = []
      await start(
        (socket, id) => {
          seen.push(id)
          socket.write(ldapResponse(id, extended, 53))
        },
        { encryption: 'starttls' },
      )
      expect(await failure()).equal('StartTLS was refused with code 53: because')
      expect(seen).deep.equal([1])
    })

    // A man in the middle can append to the plaintext. If that were read as encrypted, it would pass as the
    // response to the bind.
    const added: [what: string, bytes: Buffer][] = [
      ['a complete response', ldapResponse(2, 0x61, 0)],
      ['the beginning of a response', beginningOf(2, 21)],
    ]
    for (const [what, bytes] of added) {
      it(`aborts when ${what} is added in plain text`, async () => {
        await start(
          (socket, id) => {
            socket.write(Buffer.concat([ldapResponse(id, extended, 0), bytes]))
            encrypt(socket, 49)
          },
          { encryption: 'starttls' },
        )
        expect(await failure()).match(/before TLS|unsolicited/)
      })
    }
  })
})

const bind = 0x61
const extended = 0x78

function ldapResponse(id: number, operation: number, code: number): Buffer {
  const result = [element(0x0a, Buffer.from([code])), text(''), text('because')]
  return element(0x30, integer(id), element(operation, ...result))
}

/** A success response whose last string still lacks `missing` bytes. */
function beginningOf(id: number, missing: number): Buffer {
  const whole = element(
    0x30,
    integer(id),
    element(0x61, element(0x0a, Buffer.from([0])), text(''), text('x'.repeat(missing))),
  )
  return whole.subarray(0, -missing)
}
