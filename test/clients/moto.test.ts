// aws-lambda in a real node against moto, which checks signatures and rights. Without Docker, each function
// of moto returns its event. Use the version of .ci/release: others can reject URLs with escapes.
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { elementOf } from '../../src/plugins/shipped/aws-lambda/aws-client.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { isolateAws, lambdaAt } from '../support/plugins/aws-environment.ts'
import { requireProgram } from '../support/programs/program.ts'
import { ServerProcess } from '../support/programs/server-process.ts'

const role = 'arn:aws:iam::123456789012:role/caller'
const emptyZip = btoa('PK\x05\x06'.padEnd(22, '\0'))
const policyOf = (statement: JsonObject) =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] })
const allowing = (Action: string) => ({
  PolicyName: 'own',
  PolicyDocument: policyOf({ Action, Resource: '*' }),
})

describe('aws-lambda against moto', () => {
  const resources = new AsyncDisposableStack()
  let moto: ServerProcess
  let node: NodeProcess
  /** The key of a user who may call functions. */
  let invoker: JsonObject
  /** The key of a user who may only assume roles. */
  let assumer: JsonObject
  let routes = 0

  before(async function () {
    const program = requireProgram(this, 'moto_server')
    const group = resources.adopt(await NodeGroup.make(), (made) => made.remove())
    resources.defer(isolateAws(group.upstream.url))
    moto = await ServerProcess.start(program, (port) => ['-H', '127.0.0.1', '-p', String(port)])
    resources.defer(() => moto.stop())
    await post('/moto-api/config', JSON.stringify({ lambda: { use_docker: false } }))
    invoker = await addUser('invoker', 'lambda:*')
    assumer = await addUser('assumer', 'sts:AssumeRole')
    await addFunction()
    // From here on, moto checks every request.
    await post('/moto-api/reset-auth', '0')
    const env = {
      AWS_ACCESS_KEY_ID: String(invoker.aws_key),
      AWS_SECRET_ACCESS_KEY: String(invoker.aws_secret),
    }
    node = await group.start({}, { env })
  })
  after(() => resources.disposeAsync())

  const motoUrl = () => `http://127.0.0.1:${moto.port}`
  const withRole = () => ({ ...assumer, aws_assume_role_arn: role, aws_sts_endpoint_url: motoUrl() })

  /** moto finds the service in the scope of the signature, even while it checks none. */
  async function post(path: string, body: string | URLSearchParams, service?: string): Promise<Buffer> {
    const authorization = `AWS4-HMAC-SHA256 Credential=a/20260101/eu-west-1/${service}/aws4_request, SignedHeaders=host, Signature=0`
    const response = await fetch(motoUrl() + path, {
      method: 'POST',
      body,
      headers: service ? { authorization } : {},
    })
    const text = await response.text()
    expect(response.ok, text).equal(true)
    return Buffer.from(text)
  }

  const askIam = (Action: string, values: Record<string, string>) =>
    post('/', new URLSearchParams({ Action, Version: '2010-05-08', ...values }), 'iam')

  async function addUser(UserName: string, action: string): Promise<JsonObject> {
    await askIam('CreateUser', { UserName })
    await askIam('PutUserPolicy', { UserName, ...allowing(action) })
    const key = await askIam('CreateAccessKey', { UserName })
    return {
      aws_key: elementOf(key, 'AccessKeyId') ?? '',
      aws_secret: elementOf(key, 'SecretAccessKey') ?? '',
    }
  }

  async function addFunction(): Promise<void> {
    const trust = policyOf({ Action: 'sts:AssumeRole', Principal: { AWS: '*' } })
    await askIam('CreateRole', { RoleName: 'caller', AssumeRolePolicyDocument: trust })
    await askIam('PutRolePolicy', { RoleName: 'caller', ...allowing('lambda:*') })
    const code = { Runtime: 'python3.12', Handler: 'main.handle', Code: { ZipFile: emptyZip } }
    await post(
      '/2015-03-31/functions',
      JSON.stringify({ FunctionName: 'orders', Role: role, ...code }),
      'lambda',
    )
  }

  async function expectStatus(config: JsonObject, status: number): Promise<void> {
    const name = `route-${routes++}`
    await node.askGateway('POST', '/routes', { name, paths: [`/${name}`] })
    const plugin = { name: 'aws-lambda', config: { ...lambdaAt(moto.port), ...config } }
    expect((await node.askGateway('POST', `/routes/${name}/plugins`, plugin)).status).equal(201)
    const response = await fetch(`${node.proxy}/${name}?city=K%C3%B6ln`)
    const body = await response.json()
    expect(response.status, moto.output.slice(-1000)).equal(status)
    if (status === 200) expect(body).deep.equal({ city: 'Köln' })
  }

  it("calls a function with the plugin's key", () => expectStatus(invoker, 200))

  it("calls a function with the key in the node's environment", () =>
    expectStatus({ aws_key: null, aws_secret: null }, 200))

  it('signs a request that identifies the function by its ARN', () =>
    expectStatus({ ...invoker, function_name: 'arn:aws:lambda:eu-west-1:123456789012:function:orders' }, 200))

  it('signs a request that has a qualifier', () => expectStatus({ ...invoker, qualifier: '$LATEST' }, 200))

  it('is rejected with a wrong secret, by Lambda and by STS', async () => {
    await expectStatus({ ...invoker, aws_secret: 'wrong' }, 500)
    await expectStatus({ ...withRole(), aws_secret: 'wrong' }, 500)
  })

  it('gets permission to invoke from an assumed role', async () => {
    await expectStatus(assumer, 500)
    await expectStatus(withRole(), 200)
  })
})
