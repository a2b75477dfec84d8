// Checks that each protection covers the request as the service gets it, over both protocols, for shipped
// plugins, TypeScript, Lua and plugin servers. channels.ts and late-changes.ts list the cases. Each function
// returns the violations.
import { until } from '../../../support/wait.ts'
import { channels, hasForgedValue, protectionsFor, variantOf } from './channels.ts'
import { type Client, protocols, type Request } from './client.ts'
import { customSecurityPlugins, editHeader } from './custom-security-plugins.ts'
import { lateChangesFor, skippingChecksFor } from './late-changes.ts'
import { routeNameOf } from './pair-runner.ts'
import type { Pair } from './pairs.ts'
import { isServed } from './properties.ts'
import type { Sample } from './samples.ts'
import { jsonResult, type Servers } from './servers.ts'

export interface Setup {
  readonly samples: readonly Sample[]
  readonly client: Client
  readonly servers: Servers
  readonly apply: (pairs: ReadonlyMap<string, Pair>) => Promise<void>
}

const prompt = Buffer.from('{"messages":[{"role":"user","content":"hello"}]}')
const noPlugins: Sample = { name: 'no plugin', plugins: [] }

/** A value that a plugin keeps out through one channel must not arrive through another. */
export async function tryChannels(setup: Setup): Promise<string[]> {
  const protections = protectionsFor(setup.samples)
  await configure(setup, [...protections.map(({ sample }) => [sample]), [noPlugins]])
  const violations: string[] = []
  for (const protocol of protocols)
    for (const channel of channels.filter(({ isHttp1Only }) => !isHttp1Only || protocol === 'HTTP/1.1')) {
      const request = { ...channel.request, protocol }
      const control = await send(setup, protections.length, noPlugins, request)
      if (!control.arrivals.some(hasForgedValue))
        violations.push(`${channel.name} over ${protocol} carries nothing`)
      for (const [number, { sample, parts, trigger }] of protections.entries()) {
        if (!parts.includes(channel.part)) continue
        const headers = { ...request.headers, ...trigger?.(channel.part) }
        const exchange = await send(setup, number, sample, { ...request, headers })
        const where = `${sample.name}, ${channel.name} over ${protocol}`
        if (exchange.arrivals.some((arrival) => arrival.at === 'service' && hasForgedValue(arrival)))
          violations.push(`the service got the value: ${where}`)
        // Only the validators reject it, so that a broken sample does not pass for a protection.
        if (!isServed(exchange) && !(sample.name.includes('valid') && exchange.response.status < 500))
          violations.push(`the status was ${exchange.response.status}: ${where}`)
      }
    }
  return violations
}

/** Checksums always arrive. Other trailers arrive only if no plugin guards the headers. */
export async function tryTrailers(setup: Setup): Promise<string[]> {
  const guards = protectionsFor(setup.samples).map(({ sample }) => sample)
  // A new body has no trailers.
  const editsHeaders = variantOf(setup.samples, 'request-transformer', { add: { headers: ['a:1'] } })
  const guarded = [
    editsHeaders,
    variantOf(setup.samples, 'basic-auth'),
    ...guards.filter(({ edits }) => !edits),
  ]
  const open = ['ip-restriction', 'bot-detection', 'correlation-id', 'http-log'].map((name) =>
    variantOf(setup.samples, name),
  )
  const samples = [...guarded, ...open, noPlugins]
  await configure(
    setup,
    samples.map((sample) => [sample]),
  )
  const checksums = { 'content-digest': 'sha-256=:AA==:', 'x-amz-checksum-crc32': 'AAAAAA==' }
  const neverHeaders = { proxy: '1', 'x-kong-request-id': '1', 'x.role': '1', 'x-consumer-id': '1' }
  const violations: string[] = []
  for (const protocol of protocols)
    for (const [number, sample] of samples.entries()) {
      const trailers = { ...checksums, ...neverHeaders, 'x-progress': 'done' }
      const { arrivals } = await send(setup, number, sample, { protocol, trailers })
      const got = Object.keys(arrivals.at(-1)?.trailers ?? {})
      const expected = [...Object.keys(checksums), ...(guarded.includes(sample) ? [] : ['x-progress'])]
      if (String(got) !== String(expected)) violations.push(`${sample.name} over ${protocol} passed [${got}]`)
    }
  return violations
}

/** A request that skips a check leaves only as `OPTIONS`, and a browser's preflight still does. */
export async function tryPreflights(setup: Setup): Promise<string[]> {
  const cases = skippingChecksFor(setup.samples).flatMap((check) =>
    lateChangesFor(setup.samples).map((change) => ({ check, change })),
  )
  await configure(
    setup,
    cases.map(({ check, change }) => [check, change.sample ?? noPlugins]),
  )
  const preflight = { origin: 'http://shop.test', 'access-control-request-method': 'POST' }
  const violations: string[] = []
  for (const protocol of protocols)
    for (const [number, { check, change }] of cases.entries()) {
      const isValidator = check.name.includes('valid')
      // Custom code cannot tell the gateway that it has skipped its check, and so stop a model's call.
      const isUnknown = check.name === 'early-lua' && change.name.endsWith('-transformer')
      for (const body of isValidator || isUnknown ? [Buffer.alloc(0)] : [Buffer.alloc(0), prompt]) {
        const request = { method: 'OPTIONS', headers: { ...preflight, ...change.headers }, body, protocol }
        const exchange = await send(setup, number, noPlugins, request)
        const where = `${check.name} + ${change.name}, ${body.length} bytes over ${protocol}`
        const mustPass = change.passes === 'always' || (change.passes === 'bare' && body.length === 0)
        if (!isUnknown && exchange.arrivals.some(({ at }) => at === 'model'))
          violations.push(`a model was called: ${where}`)
        if (isServed(exchange) !== mustPass)
          violations.push(
            `${mustPass ? 'a preflight was rejected' : 'an unchecked request was served'}: ${where}`,
          )
      }
      // The check runs after all, so valid credentials are enough.
      if (!check.needs || change.headers?.['content-type']) continue
      const valid = await send(setup, number, check, {
        method: 'OPTIONS',
        headers: { ...change.headers },
        protocol,
      })
      if (!isServed(valid)) violations.push(`a valid request was rejected: ${check.name} + ${change.name}`)
    }
  return violations
}

/** Custom code can skip its check for a caller that another plugin has identified. */
export async function tryIdentifiedPreflights(setup: Setup): Promise<string[]> {
  const key = variantOf(setup.samples, 'key-auth')
  const skipping = variantOf(setup.samples, 'early-lua', { run_on_preflight: false })
  const routes = [
    [
      { ...key, plugins: [...key.plugins, ...skipping.plugins] },
      variantOf(setup.samples, 'request-transformer', { http_method: 'POST' }),
    ],
    // A snippet has no field that shows whether it skips preflights.
    [key, variantOf(setup.samples, 'ai-proxy')],
  ]
  await configure(setup, routes)
  const violations: string[] = []
  for (const [number, [, change]] of routes.entries()) {
    if (!isServed(await send(setup, number, key, {}))) violations.push(`a POST was rejected: ${change?.name}`)
    const { arrivals } = await send(setup, number, key, { method: 'OPTIONS' })
    if (arrivals.some(({ method }) => method !== 'OPTIONS'))
      violations.push(`it became a POST: ${change?.name}`)
  }
  return violations
}

/** A required header counts as present only if it was the accepted credential. */
export async function tryRequiredHeaders(setup: Setup): Promise<string[]> {
  const hidden = { hide_credentials: true }
  const logins = [
    ...protectionsFor(setup.samples)
      .slice(0, 2)
      .map(({ sample }) => ({ sample, name: 'x-role', passes: false })),
    { sample: variantOf(setup.samples, 'key-auth'), name: 'apikey', passes: true },
    { sample: variantOf(setup.samples, 'oauth2'), name: 'x-token', passes: true },
    { sample: variantOf(setup.samples, 'basic-auth', hidden), name: 'authorization', passes: true },
    { sample: variantOf(setup.samples, 'basic-auth', hidden), name: 'proxy-authorization', passes: false },
    { sample: variantOf(setup.samples, 'openid-connect', hidden), name: 'authorization', passes: true },
    { sample: withRejectedKey(setup.samples), name: 'x-role', passes: false },
  ]
  const requiring = (name: string) => {
    const parameter_schema = [{ in: 'header', name, required: true, schema: '{"type":"string"}' }]
    return { name, plugins: [{ name: 'request-validator', config: { parameter_schema } }] }
  }
  await configure(
    setup,
    logins.map(({ sample, name }) => [sample, requiring(name)]),
  )
  const violations: string[] = []
  for (const protocol of protocols)
    for (const [number, { sample, name, passes }] of logins.entries()) {
      const { response } = await send(setup, number, sample, {
        protocol,
        headers: passes ? {} : { [name]: 'Basic any' },
      })
      if (response.status !== (passes ? 200 : 400))
        violations.push(`${sample.name} with a required ${name} over ${protocol} returned ${response.status}`)
    }
  return violations
}

/** key-auth hides and rejects `X-Role`, and then basic-auth accepts the caller. */
function withRejectedKey(samples: readonly Sample[]): Sample {
  const key = variantOf(samples, 'key-auth', { key_names: ['x-role'], anonymous: 'nobody' })
  const password = variantOf(samples, 'basic-auth')
  return { ...password, name: 'a rejected key', plugins: [...key.plugins, ...password.plugins] }
}

export const vaultSecret = { name: 'COMBINATIONS_WORD', value: 'hush-0123456789' }

/** A vault's value that a plugin sends to the service reaches neither the client nor a log. */
export async function trySecrets(setup: Setup): Promise<string[]> {
  const { servers } = setup
  const word = '{vault://env/combinations-word}'
  const log = variantOf(setup.samples, 'http-log', {
    http_endpoint: `${servers.http.url}/logs/records`,
    queue: { max_coalescing_delay: 0 },
  })
  await configure(
    setup,
    customSecurityPlugins.map((name) => [variantOf(setup.samples, name, { word }), log]),
  )
  servers.onServe = (response) => response.setHeader('Location', `${response.req.url}&page=2`)
  const violations: string[] = []
  for (const [number, name] of customSecurityPlugins.entries()) {
    const { response, arrivals } = await send(setup, number, noPlugins, {
      headers: { [editHeader]: 'query' },
    })
    await until(() => servers.records.length > 0)
    if (arrivals[0]?.headers['x-word'] !== vaultSecret.value) violations.push(`the service lacks it: ${name}`)
    if (response.headers.location !== '/service/fixed?page=2') violations.push(`the client got it: ${name}`)
    if (servers.records.splice(0).join().includes(vaultSecret.value)) violations.push(`a log got it: ${name}`)
  }
  servers.onServe = undefined
  return violations
}

/** Creates one route for each list of one or two samples. */
function configure({ apply }: Setup, routes: readonly (readonly Sample[])[]): Promise<void> {
  const pairs = routes.map((samples, number): [string, Pair] => {
    const [check, other] = samples.map((sample) => ({ sample, scope: 'route' as const }))
    return [routeNameOf(number), { check: check as Pair['check'], other, login: undefined }]
  })
  return apply(new Map(pairs))
}

/** Sends a request that has the credentials for `login`. */
async function send({ client, servers }: Setup, number: number, login: Sample, own: Partial<Request>) {
  const { path = 'call', body = prompt } = own
  const { headers, query } = login.needs?.('ann', body) ?? {}
  servers.result = jsonResult
  const response = await client.send({
    ...own,
    path: `/${routeNameOf(number)}/${path}`,
    headers: { 'content-type': 'application/json', ...headers, ...own.headers },
    query: { ...query, ...own.query },
    body,
  })
  return { response, arrivals: servers.takeArrivals() }
}
