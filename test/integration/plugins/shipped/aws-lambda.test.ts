// aws-lambda on mocks. test/clients/moto.test.ts has its signatures checked.
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { inspect } from 'node:util'
import { expect } from 'chai'
import type { Json, JsonObject } from '../../../../src/base/json.ts'
import { Upstream } from '../../../../src/testing/upstream.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { isolateAws, lambdaAt } from '../../../support/plugins/aws-environment.ts'
import { RoutePlugin } from '../../../support/plugins/route-plugin.ts'
import { until } from '../../../support/wait.ts'

describe('aws-lambda', () => {
  const hourMs = 3_600_000
  let resources: AsyncDisposableStack
  let plugin: RoutePlugin
  let lambda: Upstream
  /** A fake of STS, and of the metadata services of machines and containers. */
  let issuer: Upstream
  let clock: ManualClock

  beforeEach(async () => {
    resources = new AsyncDisposableStack()
    clock = new ManualClock()
    lambda = resources.adopt(await new Upstream().start(), (made) => made.stop())
    issuer = resources.adopt(await new Upstream().start(), (made) => made.stop())
    resources.defer(isolateAws(issuer.url))
    plugin = resources.adopt(await RoutePlugin.start('aws-lambda', { pluginClock: clock }), (made) =>
      made.stop(),
    )
    await configure()
  })
  afterEach(() => resources.disposeAsync())

  const configure = (config: JsonObject = {}) => plugin.configure({ ...lambdaAt(lambda.port), ...config })
  const logged = () => inspect(plugin.gateway.lines, { depth: 5 })

  function answer(status: number, body: string, headers: Record<string, string> = {}): void {
    lambda.answer = (_request, response) =>
      response.writeHead(status, { 'Content-Type': 'application/json', ...headers }).end(body)
  }

  async function eventFor(target: string, type: string, body: string | Buffer, ...headers: string[]) {
    const { status } = await plugin.send(target, ['Content-Type', type, ...headers], { method: 'POST', body })
    expect(status, logged()).equal(200)
    return JSON.parse(lambda.seen.at(-1)?.body ?? '')
  }

  async function expectFailure(reason: string): Promise<void> {
    const { status, body } = await plugin.send('/')
    expect([status, JSON.parse(body).message]).deep.equal([500, 'An unexpected error occurred'])
    clock.advance(10_000)
    expect(logged()).include(reason).and.not.include('hush')
  }

  it('calls the function in place of the service', async () => {
    await configure({ function_name: '1:function:a', qualifier: '$LATEST', invocation_type: 'Event' })
    expect((await plugin.send('/other')).headers).include.keys('via', 'content-length')
    expect(lambda.seen[0]).include({
      url: '/2015-03-31/functions/1%3Afunction%3Aa/invocations?Qualifier=%24LATEST',
      body: '{}',
    })
    expect(lambda.seen[0]?.headers).include({ 'x-amz-invocation-type': 'Event', 'x-amz-log-type': 'None' })
    expect(plugin.upstream.requests).equal(0)
  })

  it('merges the query with the values of a body', async () => {
    const part = '--x\r\nContent-Disposition: form-data; name="b"\r\n\r\nü\r\n--x--\r\n'
    for (const [type, body, b] of [
      ['application/json', '{"b":[]}', []],
      ['application/json', '{', 'query'],
      ['application/x-www-form-urlencoded', 'b=1&b=2&b=3', ['1', '2', '3']],
      ['multipart/form-data; boundary=x', part, 'ü'],
    ] as const)
      expect(await eventFor('/?a&b=query', type, body)).deep.equal({ a: true, b })
  })

  it('rejects a body that is nested too deeply to be serialized again', async () => {
    const body = '['.repeat(100_000) + ']'.repeat(100_000)
    const { status } = await plugin.send('/', ['Content-Type', 'application/json'], { method: 'POST', body })
    expect([status, lambda.seen.length]).deep.equal([413, 0])
  })

  it('forwards the chosen parts of a request', async () => {
    await configure({
      forward_request_method: true,
      forward_request_uri: true,
      forward_request_headers: true,
    })
    const { request_headers, ...rest } = await eventFor('/a?b=1', 'text/plain', 'x', 'X-A', '1', 'X-A', '2')
    expect(request_headers).deep.include({ host: 'test', 'x-a': ['1', '2'] })
    expect(rest).deep.equal({ request_method: 'POST', request_uri: '/a?b=1', request_uri_args: { b: '1' } })
  })

  it('forwards a large text completely, and other bytes in base64', async () => {
    await configure({ forward_request_body: true })
    const large = 'x'.repeat(2 ** 20)
    expect(await eventFor('/', 'text/xml', large)).deep.equal({ request_body: large, request_body_args: {} })
    expect(await eventFor('/', 'image/png', Buffer.of(255))).include({
      request_body: '/w==',
      request_body_base64: true,
    })
  })

  it('forwards the Host that a plugin has set, and the forwarding headers', async () => {
    await configure({ forward_request_headers: true })
    await plugin.setup.add('request-transformer', { replace: { headers: ['host:other.test'] } })
    const { request_headers } = await eventFor('/', 'text/plain', '')
    expect(request_headers).include({
      host: 'other.test',
      'x-forwarded-host': 'test',
      'x-real-ip': '127.0.0.1',
    })
  })

  it('sends a body that is not UTF-8 in base64, whatever its type and base64_encode_body say', async () => {
    const head = '--x\r\nContent-Disposition: form-data; name="file"\r\n\r\n'
    const upload = Buffer.from(`${head}\x89PNG\xff\r\n--x--\r\n`, 'latin1')
    const send = () => eventFor('/', 'multipart/form-data; boundary=x', upload)
    await configure({ forward_request_body: true, base64_encode_body: false })
    expect(await send()).include({ request_body: upload.toString('base64'), request_body_base64: true })
    await configure({ awsgateway_compatible: true, base64_encode_body: false })
    expect(await send()).include({ body: upload.toString('base64'), isBase64Encoded: true })
  })

  it('keeps the digits of the numbers in a body', async () => {
    const body = '{"id":1234567890123456789,"list":[-0.12345678901234567890123,1e400,0.5]}'
    await eventFor('/', 'application/json', body)
    expect(lambda.seen.at(-1)?.body).equal(body)
  })

  it('reads line breaks and tabs inside the strings of a body, as Kong does', async () => {
    expect(await eventFor('/', 'application/json', '{\n"a":"1\n\\"\t2"\n}')).deep.equal({ a: '1\n"\t2' })
  })

  it("sends a function's string without its quotes, and decodes it for a proxy integration", async () => {
    const made = '{"statusCode": 201, "body": "made", "list": []}'
    answer(200, JSON.stringify(made))
    expect(await plugin.send('/')).include({ status: 200, body: made })
    await configure({ is_proxy_integration: true })
    expect(await plugin.send('/')).include({ status: 201, body: 'made' })
  })

  it('keeps the digits of a number in the headers of a proxy integration', async () => {
    await configure({ is_proxy_integration: true })
    answer(200, '{"statusCode":200,"headers":{"X-Id":1234567890123456789}}')
    expect((await plugin.send('/')).headers).include({ 'x-id': '1234567890123456789' })
  })

  it('treats null in the result of a proxy integration as absent', async () => {
    await configure({ is_proxy_integration: true })
    answer(
      200,
      '{"statusCode":201,"headers":null,"multiValueHeaders":{"a":null},"body":null,"isBase64Encoded":null}',
    )
    expect(await plugin.send('/')).include({ status: 201, body: '' })
  })

  it('merges headers and multiValueHeaders as API Gateway does', async () => {
    await configure({ is_proxy_integration: true })
    const headers = { 'Set-Cookie': 'a=1', 'set-cookie': 'b=2', Location: '/a' }
    const multiValueHeaders = { 'Set-Cookie': ['b=2', 'c=3'], Location: ['/b'] }
    answer(200, JSON.stringify({ statusCode: 200, headers, multiValueHeaders }))
    expect((await plugin.send('/')).headers).deep.include({
      'set-cookie': ['a=1', 'b=2', 'c=3'],
      location: '/b',
    })
  })

  it("passes on Lambda's 429 and 413, without their messages", async () => {
    for (const [status, headers, retryAfter] of [
      [429, { 'Retry-After': '7' }, '7'],
      [429, {}, '1'],
      [413, {}, undefined],
    ] as const) {
      answer(status, '{"message":"hush"}', headers)
      const response = await plugin.send('/')
      expect([response.status, response.headers['retry-after']]).deep.equal([status, retryAfter])
      expect(response.body).not.include('hush')
    }
  })

  it('sends the event of API Gateway, also for a route without a service', async () => {
    const { config } = await configure({ awsgateway_compatible: true })
    const { id } = plugin.gateway.add('routes', {
      hosts: ['test'],
      paths: ['~/v(?<version>\\d)'],
      strip_path: false,
      service: null,
    })
    plugin.gateway.add('plugins', { name: 'aws-lambda', config: config as Json, route: id as string })
    const event = await eventFor('/v2/a?b=1&b=2', 'text/plain', 'text', 'X-A', '1', 'X-A', '2')
    expect(event).deep.include({
      resource: '/v(?<version>\\d)',
      path: '/v2/a',
      pathParameters: { version: '2' },
      queryStringParameters: { b: '1' },
      multiValueQueryStringParameters: { b: ['1', '2'] },
      body: btoa('text'),
      isBase64Encoded: true,
    })
    expect([event.headers['x-a'], event.multiValueHeaders['x-a']]).deep.equal(['1', ['1', '2']])
    expect(event.requestContext).include({ protocol: 'HTTP/1.1', domainName: 'test', httpMethod: 'POST' })
    expect(event.requestContext.requestTime).match(/^\d\d\/\w{3}\/\d{4}(:\d\d){3} \+0000$/)
  })

  it('rewrites empty arrays only in the legacy mode, and never in strings', async () => {
    answer(200, '[[ ],"\\"[]ü",12345678901234567890]')
    expect((await plugin.send('/')).body).include('[[ ],')
    await configure({ empty_arrays_mode: 'legacy' })
    expect((await plugin.send('/')).body).equal('[{},"\\"[]ü",12345678901234567890]')
  })

  it("keeps the function's log from clients, also with log_type Tail", async () => {
    answer(200, '{"statusCode":200}', { 'X-Amz-Log-Result': btoa('the log') })
    for (const is_proxy_integration of [false, true]) {
      await configure({ log_type: 'Tail', is_proxy_integration })
      expect((await plugin.send('/')).headers).not.have.property('x-amz-log-result')
    }
  })

  it('responds to an exception with 502, without its stack trace', async () => {
    answer(200, '{"errorMessage":"no","trace":["/var/task/a.js"]}', { 'X-Amz-Function-Error': 'Unhandled' })
    const { status, body } = await plugin.send('/')
    expect([status, JSON.parse(body).message]).deep.equal([502, 'The function has failed'])
    expect(body).not.include('/var/task')
  })

  it('gives unhandled_status only to an unhandled error', async () => {
    await configure({ unhandled_status: 412 })
    expect((await plugin.send('/')).status).equal(200)
    answer(200, '{}', { 'X-Amz-Function-Error': 'Unhandled' })
    expect((await plugin.send('/')).status).equal(412)
  })

  it('builds the response of a proxy integration, with its own framing', async () => {
    await configure({ is_proxy_integration: true })
    const headers = {
      'Content-Type': 'image/png',
      'Transfer-Encoding': 'chunked',
      'Content-Length': 9,
      Age: 1,
    }
    const multiValueHeaders = { 'Set-Cookie': ['a=1', 'b=2'] }
    answer(
      200,
      JSON.stringify({
        statusCode: '201',
        headers,
        multiValueHeaders,
        body: btoa('hi'),
        isBase64Encoded: true,
      }),
    )
    const response = await plugin.send('/')
    expect(response).include({ status: 201, body: 'hi' })
    expect(response.headers).deep.include({
      'content-type': 'image/png',
      'content-length': '2',
      age: '1',
      'set-cookie': ['a=1', 'b=2'],
    })
  })

  it('responds with 502 to a malformed result of a proxy integration', async () => {
    await configure({ is_proxy_integration: true })
    const faults = [
      { statusCode: 'a' },
      { statusCode: 101 },
      { headers: 'a' },
      { headers: { a: {} } },
      { headers: { a: '1\r\nb: 2' } },
      { body: 1 },
      { isBase64Encoded: 'a' },
    ]
    for (const result of [
      '',
      'null',
      ...faults.map((fault) => JSON.stringify({ statusCode: 200, ...fault })),
    ]) {
      answer(200, result)
      const { status, body } = await plugin.send('/')
      expect([status, JSON.parse(body).message], result).deep.equal([502, 'Bad Gateway'])
    }
  })

  it('responds with 500 to an error of Lambda, and logs only its code', async () => {
    answer(403, '{"message":"hush"}', { 'X-Amzn-ErrorType': 'InvalidSignatureException' })
    await expectFailure('403 (InvalidSignatureException)')
  })

  it('responds with 500 after the timeout, without a second call', async () => {
    lambda.answer = () => clock.advance(60_000)
    await expectFailure('no response within 60000 ms')
    expect(lambda.requests).equal(1)
  })

  it('takes the region from the environment, and fails without one', async () => {
    await configure({ aws_region: null })
    await expectFailure('has no region')
    process.env.AWS_DEFAULT_REGION = 'us-east-2'
    await plugin.send('/')
    expect(lambda.seen[0]?.headers.authorization).include('/us-east-2/lambda/')
  })

  it('calls through proxy_url', async () => {
    await configure({ proxy_url: issuer.url })
    await plugin.send('/')
    expect(issuer.seen[0]?.url).equal(`${lambda.url}/2015-03-31/functions/orders/invocations`)
  })

  it('rejects an incomplete key pair, and a proxy with TLS', async () => {
    expect(await configure({ aws_secret: null }).catch(String)).include('aws_secret')
    expect(await configure({ proxy_url: 'https://127.0.0.1' }).catch(String)).include('scheme must be http')
  })

  describe('credentials', () => {
    const keyless = { aws_key: null, aws_secret: null }
    const role = 'arn:aws:iam::123456789012:role/caller'

    async function signingKey(): Promise<string | undefined> {
      expect((await plugin.send('/')).status, logged()).equal(200)
      return /Credential=(\w+)/.exec(lambda.seen.at(-1)?.headers.authorization ?? '')?.[1]
    }

    /** Returns the forms that STS gets. */
    function serveSts(now: () => number): Record<string, string>[] {
      const forms: Record<string, string>[] = []
      issuer.answer = async (request, response) => {
        const form = Object.fromEntries(new URLSearchParams(await text(request)))
        response.end(`<${form.Action}Response><${form.Action}Result><Credentials>
          <AccessKeyId>session${forms.push(form)}</AccessKeyId><SecretAccessKey>hush</SecretAccessKey>
          <SessionToken>token</SessionToken><Expiration>${new Date(now() + hourMs).toISOString()}</Expiration>
          </Credentials></${form.Action}Result></${form.Action}Response>`)
      }
      return forms
    }

    function serveMetadata(tokenStatus = 200, leftMs = hourMs): void {
      const rest = {
        SecretAccessKey: 'hush',
        Token: `token for ${leftMs}`,
        Expiration: new Date(Date.now() + leftMs),
      }
      issuer.answer = ({ method, url = '' }, response) => {
        if (method === 'PUT') response.writeHead(tokenStatus).end('ticket')
        else if (url.endsWith('/')) response.end('machine')
        else response.end(JSON.stringify({ AccessKeyId: url.split('/').at(-1), ...rest }))
      }
    }

    it('come from the plugin before the environment', async () => {
      Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'variable', AWS_SECRET_ACCESS_KEY: 'hush' })
      expect(await signingKey()).equal('own')
      await configure(keyless)
      expect(await signingKey()).equal('variable')
    })

    it('do not come from the node if a reference has no value', async () => {
      await configure({ aws_assume_role_arn: '{vault://env/absent-role}' })
      expect([(await plugin.send('/')).status, lambda.requests]).deep.equal([503, 0])
    })

    it("come from the container's role, once", async () => {
      process.env.AWS_CONTAINER_CREDENTIALS_FULL_URI = `${issuer.url}/container`
      serveMetadata()
      await configure(keyless)
      expect([await signingKey(), await signingKey(), issuer.requests]).deep.equal([
        'container',
        'container',
        1,
      ])
    })

    it("come from the machine's role, through IMDSv1 only if that is allowed", async () => {
      process.env.AWS_EC2_METADATA_DISABLED = 'false'
      serveMetadata(404)
      await configure(keyless)
      expect(await signingKey()).equal('machine')
      await configure({ ...keyless, aws_imds_protocol_version: 'v2' })
      await expectFailure('Could not load credentials')
      serveMetadata()
      expect(await signingKey()).equal('machine')
    })

    it('come from a web identity, through proxy_url', async () => {
      const dir = resources.adopt(await mkdtemp(join(tmpdir(), 'troop-aws-')), (made) =>
        rm(made, { recursive: true }),
      )
      await writeFile(join(dir, 'token'), 'identity')
      Object.assign(process.env, { AWS_WEB_IDENTITY_TOKEN_FILE: join(dir, 'token'), AWS_ROLE_ARN: role })
      const forms = serveSts(Date.now)
      // The mock of Lambda is also the proxy, and its first request is for STS.
      lambda.answer = (request, response) => {
        lambda.answer = undefined
        issuer.answer?.(request, response)
      }
      await configure({ ...keyless, proxy_url: lambda.url })
      expect([await signingKey(), issuer.requests]).deep.equal(['session1', 0])
      expect(forms[0]).include({ WebIdentityToken: 'identity', RoleArn: role })
    })

    it('of an assumed role are shared, renewed early, and never used after they expire', async () => {
      const forms = serveSts(() => clock.now())
      await configure({ aws_assume_role_arn: role, aws_sts_endpoint_url: issuer.url })
      expect(await Promise.all([signingKey(), signingKey()])).deep.equal(['session1', 'session1'])
      expect(forms).deep.equal([
        { Action: 'AssumeRole', Version: '2011-06-15', RoleArn: role, RoleSessionName: 'kong' },
      ])
      clock.advance(hourMs - 60_000)
      await until(async () => (await signingKey()) === 'session2')
      issuer.answer = (_request, response) => response.writeHead(403).end('<Code>AccessDenied</Code>')
      clock.advance(hourMs - 30_000)
      expect(await signingKey()).equal('session2')
      clock.advance(30_000)
      await expectFailure('403 (AccessDenied)')
    })

    it("come from the machine's role again after a failed renewal has let them expire", async () => {
      process.env.AWS_EC2_METADATA_DISABLED = 'false'
      await configure({ ...keyless, aws_imds_protocol_version: 'v2' })
      serveMetadata(200, -1)
      await signingKey()
      serveMetadata(403)
      answer(403, '{}', { 'X-Amzn-ErrorType': 'ExpiredTokenException' })
      await expectFailure('ExpiredTokenException')
      expect(lambda.requests).equal(2)
      expect(logged()).include('Credential refresh failed')
      serveMetadata()
      lambda.answer = undefined
      await signingKey()
      expect(lambda.seen.at(-1)?.headers['x-amz-security-token']).equal(`token for ${hourMs}`)
    })

    it('are kept if they only lack a permission', async () => {
      const forms = serveSts(() => clock.now())
      await configure({ aws_assume_role_arn: role })
      answer(403, '{}', { 'X-Amzn-ErrorType': 'AccessDeniedException' })
      await expectFailure('AccessDenied')
      await expectFailure('AccessDenied')
      expect(forms).length(1)
    })

    it('are not shared by configurations with another role, key or session', async () => {
      serveSts(() => clock.now())
      const fields = ['aws_assume_role_arn', 'aws_key', 'aws_secret', 'aws_role_session_name', 'aws_region']
      const keys = []
      for (const change of [{}, ...fields.map((name) => ({ [name]: 'other' })), {}]) {
        await configure({ aws_assume_role_arn: role, ...change })
        keys.push(await signingKey())
      }
      expect(keys).deep.equal([1, 2, 3, 4, 5, 6, 1].map((number) => `session${number}`))
    })

    it('fail the request if no source has any', async () => {
      await configure(keyless)
      await expectFailure('Could not load credentials')
      expect(lambda.requests + issuer.requests).equal(0)
    })
  })
})
