// How operators see requests that fail validation on a data plane, and how a large document gets there.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { EventClient } from '../../support/admin/event-client.ts'
import { CommandLine } from '../../support/cli/command-line.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { paymentsDocument, postPayment } from '../../support/plugins/payments-document.ts'
import { eventually, until } from '../../support/wait.ts'

const violation = 'POST /payments: body /amount must be an integer'

describe('invalid requests on a data plane @slow', () => {
  let planes: Planes
  let control: NodeProcess
  let dataPlane: NodeProcess
  let line: CommandLine

  const serviceOf = (name: string, config: JsonObject) => ({
    name,
    url: planes.group.upstream.url,
    routes: [{ name, paths: [`/${name}`] }],
    plugins: [{ name: 'oas-validation', config: { api_spec: paymentsDocument(), ...config } }],
  })

  async function troop(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await line.run([...words, '--admin', control.gatewayAdmin])
    expect(code, stdout + stderr).to.equal(0)
    return stdout
  }

  async function apply(services: JsonObject[], ...flags: string[]): Promise<string> {
    const file = join(planes.dir, 'kong.json')
    await writeFile(file, JSON.stringify({ _format_version: '3.0', services }))
    return troop('config', 'apply', file, '--yes', ...flags)
  }

  before(async () => {
    planes = await Planes.make()
    control = await planes.startControlPlane()
    dataPlane = await planes.startDataPlane([control])
    line = await CommandLine.on(planes.group.database)
    await eventually(async () =>
      expect((await control.askGateway('GET', '/cluster?status=alive')).body.total).to.equal(2),
    )
    await apply([
      serviceOf('strict', {}),
      serviceOf('lenient', { notify_only_request_validation_failure: true }),
    ])
  })
  after(async () => {
    await line?.remove()
    await planes?.remove()
  })

  it('are listed and streamed with operation and rule, whether rejected or forwarded', async () => {
    const tail = await EventClient.open(`${control.gatewayAdmin}/cluster/requests?invalid=true`)
    const dataOf = (event: string) => tail.events.filter(({ name }) => name === event).map(({ data }) => data)
    await until(() => dataOf('ready').length > 0)
    expect((await dataPlane.call('/unrouted')).status).to.equal(404)
    expect((await postPayment(dataPlane, '/lenient', 5)).status).to.equal(200)
    expect((await postPayment(dataPlane, '/strict', 'my-secret')).status).to.equal(400)
    const forwarded = await postPayment(dataPlane, '/lenient', 'my-secret')
    await until(() => dataOf('request').length >= 2)
    tail.cut()
    expect(dataOf('request').map(({ status, violation }) => `${status} ${violation}`)).to.have.members([
      '400 body /amount must be an integer',
      '200 body /amount must be an integer',
    ])

    const table = (await troop('failures', '--invalid')).replace(/ +/g, ' ')
    expect(table.trim().split('\n')).to.have.length(3)
    expect(table).to.include(`400 oas-validation ${violation}`)
    expect(table).to.include(`200 oas-validation:notify-only ${violation}`)
    const record = await troop('failures', String(forwarded.headers.get('x-kong-request-id')))
    expect(record).to.include('oas-validation found it invalid, but forwarded it: 200')
    expect(record).to.match(/operation +POST \/payments\n +violation +body \/amount/)
    const { text } = await control.askGateway('GET', '/cluster/refusals')
    expect(text + JSON.stringify(tail.events)).to.not.include('my-secret')
  })

  it('are validated against a 2 MiB OpenAPI document through an apply, an export and an undo', async () => {
    const large = paymentsDocument({ amount: 'string', bytes: 2 * 2 ** 20 })
    const statusOfText = async () => (await postPayment(dataPlane, '/strict', 'five')).status
    const plan = await apply([serviceOf('strict', { api_spec: large })], '--show-secrets')
    expect(plan).to.match(/config\.api_spec changes, \d+ bytes -> 2,048 KiB\n/)
    await eventually(async () => expect(await statusOfText()).to.equal(200))

    const { config } = (await control.askGateway('GET', '/config')).body
    expect(JSON.stringify(parse(config)).includes(JSON.stringify(large))).to.equal(true)

    const [, change = ''] = /undo (\d+)/.exec(plan) ?? []
    expect(await troop('undo', change, '--yes', '--allow-opening')).to.include('2,048 KiB -> ')
    await eventually(async () => expect(await statusOfText()).to.equal(400))
  })
})
