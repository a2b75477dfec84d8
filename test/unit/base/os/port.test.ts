import { createServer } from 'node:net'
import { expect } from 'chai'
import { type Logger, silentLogger } from '../../../../src/base/logs/logger.ts'
import { canBind, listen, tryPort } from '../../../../src/base/os/port.ts'

const anyPort = { host: '127.0.0.1', port: 0 }

describe('a TCP port', () => {
  it('stays open when a connection cannot be accepted', async () => {
    const logged: string[] = []
    const logger: Logger = { ...silentLogger, warn: (sentence) => void logged.push(sentence) }
    const server = createServer()
    const address = await listen(server, anyPort, logger)
    for (let i = 0; i < 2; i++) server.emit('error', new Error('accept EMFILE'))
    expect(logged).deep.equal(['connection not accepted', 'connection not accepted'])
    expect(await canBind(address)).equal(false)
    server.close()
  })

  it('is free again after a trial bind', async () => {
    const port = await tryPort(anyPort)
    expect(await canBind({ ...anyPort, port })).equal(true)
  })
})
