import { existsSync } from 'node:fs'
import { mkdtemp, readFile, rename, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { type TestDatabase, testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { exchange } from '../../support/proxy/raw-http.ts'
import { eventually, until } from '../../support/wait.ts'

describe('the logs of a node', () => {
  const headers = { authorization: 'Bearer sesame' }
  let database: TestDatabase
  let directory: string
  let node: NodeProcess

  const pathOf = (name: string) => join(directory, 'logs', name)
  const read = (name: string) => readFile(pathOf(name), 'utf8')
  const logged = (name: string, pattern: RegExp) => until(async () => pattern.test(await read(name)))
  const post = (path: string, body: JsonObject) => node.askGateway('POST', path, body, headers)

  before(async () => {
    database = await testDatabase()
    directory = await mkdtemp(join(tmpdir(), 'troop-logs-'))
    await symlink('/dev/stdout', join(directory, 'link.log'))
    node = await NodeProcess.start(database, {
      workers: 2,
      proxy: { access_log: join(directory, 'link.log') },
      admin_access_log: pathOf('admin.log'),
      log_output: pathOf('own.log'),
      admin_api_tokens: ['anna:sesame'],
    })
  })

  after(async () => {
    await node?.remove()
    await database.drop()
    await rm(directory, { recursive: true, force: true })
  })

  it("write the node's own messages to log_output", async () => {
    await logged('own.log', /"msg":"started"/)
    expect(node.output).not.include('"msg":"started"')
  })

  it('record the requests to both Admin APIs, with the name of the token and without keys', async () => {
    const { text } = await node.askGateway('GET', '/key-auths/secret-key/consumer', undefined, headers)
    const line = `127.0.0.1 - anna \\[.+\\] "GET /key-auths/REDACTED/consumer HTTP/1.1" 404 ${text.length} `
    await logged('admin.log', new RegExp(line))
    await node.ask('GET', '/apis?key=secret-key')
    await logged('admin.log', /127.0.0.1 - - \[.+\] "GET \/apis\?key=REDACTED HTTP\/1.1" 401/)
    await exchange(Number(new URL(node.admin).port), 'nonsense\r\n\r\n')
    await logged('admin.log', /"-" 400 0/)
  })

  it('reopen their files on SIGUSR1', async () => {
    for (const name of ['admin.log', 'own.log']) await rename(pathOf(name), pathOf(`${name}.1`))
    node.signal('SIGUSR1')
    await until(() => existsSync(pathOf('admin.log')) && existsSync(pathOf('own.log')))
    await node.askGateway('GET', '/routes', undefined, headers)
    await logged('admin.log', /GET \/routes/)
  })

  it('count the lines that are lost on a full disk, while requests continue', async function () {
    if (!existsSync('/dev/full')) this.skip()
    await post('/routes', { name: 'full', paths: ['/full'] })
    await post('/routes/full/plugins', { name: 'file-log', config: { path: '/dev/full' } })
    await Promise.all([node.call('/full'), node.call('/full')])
    await logged('own.log', /"path":"\/dev\/full","dropped":\d.*ENOSPC/)
    const metrics = async () => (await node.askGateway('GET', '/metrics', undefined, headers)).text
    await until(async () => /^troop_log_lines_dropped_total 2$/m.test(await metrics()))
  })

  it('contain complete lines from all workers and from file-log on standard output after a stop', async () => {
    await post('/routes', { name: 'all', paths: ['/'] })
    await post('/plugins', { name: 'file-log', config: { path: '/dev/stdout' } })
    await post('/plugins', { name: 'key-auth', config: { key_names: ['pass'] } })
    const agent = 'a'.repeat(6000)
    const requests = Array.from({ length: 40 }, () =>
      node.call('/?pass=x', { headers: { 'user-agent': agent } }),
    )
    await Promise.all(requests)
    // The stop gives a reader limited time, so only the last lines are left to it.
    await eventually(() => expect(node.output.split(agent).length).above(80))
    await Promise.all([node.call('/last'), node.call('/last')])
    node.signal('SIGQUIT')
    expect(await node.ended()).equal(0)

    const lines = node.output.split('\n')
    const ending = /^127\S+ - - \[.+\] "GET \/\?pass=REDACTED HTTP\/1.1" 401 \d+ "-" "a{6000}"$/
    expect(lines.filter((line) => ending.test(line))).length(40)
    expect(lines.filter((line) => line.includes('"GET /last '))).length(2)
    const records = lines.filter((line) => line.startsWith('{')).map((line) => JSON.parse(line))
    expect(records.filter(({ response }) => response.status === 401)).length(42)
  })
})
