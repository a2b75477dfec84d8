// oas-validation in front of FastAPI, Django REST and Spring Boot, each with the document that it generates.
// TEST_SEED changes schemathesis' requests.
//
// After `.ci/release frameworks` has installed the programs, run this file by itself with:
//   programs=$PWD/node_modules/.cache/programs
//   export TEST_FRAMEWORKS_PYTHON=$programs/frameworks/bin/python TEST_SPRING_JARS=$programs/spring
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { readPage } from '../../support/manual/reader.ts'
import {
  type BaseUrls,
  compareGenerated,
  compareListed,
  describeExchange,
  type Exchange,
  type GeneratedExchange,
  isAccepted,
  passesThrough,
} from './comparison.ts'
import {
  invalidRequests,
  type Requests,
  requestsFor,
  toleratedMistakes,
  validRequests,
} from './everyday-requests.ts'
import { documentPaths, type Framework } from './framework-service.ts'
import { classOf, rejectionClasses } from './rejection-classes.ts'
import { Stage, validatorFor } from './stage.ts'

const seed = Number(process.env.TEST_SEED ?? 1)
/** Keeps the three runs of schemathesis within about three minutes on two cores. */
const randomRequestsPerOperation = 75

/**
 * The documents misdescribe these operations, so only everyday requests call them. drf-spectacular declares
 * a file as a URL. springdoc omits tags that differ from the class names, and declares an upload as JSON.
 */
const beyondSchemathesis = {
  fastapi: [],
  django: ['POST /api/covers/'],
  spring: ['POST /api/deliveries', 'POST /api/samples'],
}

/** The services' fields that have a `format` or are `readOnly`, neither of which Troop enforces. */
const partlyCheckedFields = /\b(?:url|contact|born|published|id|created)\b/
/** springdoc declares these tags as any string, so its document allows a body with an unknown one. */
const unknownSpringTag = /"(?:type|by)": "(?!(?:Cat|Dog|Parcel|Pickup)")/

const stage = new Stage()

describe('oas-validation with a generated document', () => {
  before(function () {
    return stage.start(this)
  })
  after(() => stage.stop())

  it('has the same classes of rejected requests as the guide', () => {
    const rows = readPage('request-validation.md').matchAll(/^\| ([^|]+) \| .* \|$/gm)
    expect([...rows].slice(1).map(([, name]) => name)).to.deep.equal(rejectionClasses)
  })

  for (const framework of Object.keys(documentPaths) as Framework[])
    describe(`of ${framework}`, () => {
      let root: BaseUrls
      const api = () => ({ service: `${root.service}/api`, gateway: `${root.gateway}/api` })

      before(async function () {
        const service = await stage.startService(this, framework)
        const validator = await validatorFor(`${service}${documentPaths[framework]}`)
        root = { service, gateway: await stage.addService(framework, service, validator) }
      })

      describe('for a Python client', () => pythonSuite(framework, api))
      describe('for a service with a path', () => basePathSuite(framework, () => root.service))
      describe(`for schemathesis, with seed ${seed}`, () => schemathesisSuite(framework, () => root))
      describe('for Chromium on another origin', () => browserSuite(framework, api))
      if (framework === 'fastapi') describe('as the guide advises', () => adviceSuite(() => root.service))
    })
})

function pythonSuite(framework: Framework, api: () => BaseUrls): void {
  itCompares('forwards', validRequests(framework), api, expectForwarded)

  itCompares('rejects', invalidRequests(framework), api, expectRejectedFirst)

  for (const [name, mistakes] of Object.entries(toleratedMistakes(framework)))
    itCompares(`rejects as "${name}":`, mistakes, api, (exchange) => {
      const seen = { isAccepted: isAccepted(exchange), class: classOf(exchange) }
      expect(seen, describeExchange(exchange)).to.deep.equal({ isAccepted: true, class: name })
    })

  it('forwards a record that was read and is written back', async () => {
    const url = requestsFor(framework).path('/books/1')
    const record = (await (await fetch(`${api().gateway}${url}`)).json()) as JsonObject
    expect(record).to.include({ title: 'Emma', url: '' })
    // Spring returns null for empty fields, which its document does not allow.
    const fields = Object.entries(record).filter(([, value]) => framework !== 'spring' || value !== null)
    const put = { method: 'PUT', url, json: Object.fromEntries(fields) }
    for (const exchange of await compareListed(stage.python, api(), [put])) expectForwarded(exchange)
  })
}

/** The service's URL and the document's paths have /api, but the public URLs do not. */
function basePathSuite(framework: Framework, origin: () => string): void {
  let urls: BaseUrls

  before(async () => {
    const service = `${origin()}/api`
    const validator = await validatorFor(`${origin()}${documentPaths[framework]}`, {
      include_service_path: true,
    })
    urls = { service, gateway: await stage.addService(`shop-${framework}`, service, validator) }
  })

  itCompares('forwards', validRequests(framework), () => urls, expectForwarded)

  itCompares('rejects', invalidRequests(framework), () => urls, expectRejectedFirst)
}

function schemathesisSuite(framework: Framework, root: () => BaseUrls): void {
  let exchanges: GeneratedExchange[]
  const accepted = (isValid: boolean) => exchanges.filter((one) => one.isValid === isValid && isAccepted(one))

  before(async () => {
    const generation = { documentPath: documentPaths[framework], seed, count: randomRequestsPerOperation }
    exchanges = await compareGenerated(stage.python, root(), generation)
    const counts = `${accepted(true).length} valid and ${accepted(false).length} invalid ones`
    console.log(`        of ${exchanges.length} requests, the service accepted ${counts}`)
  })

  it('has a valid request that the service accepts for each operation', () => {
    const operationsOf = (some: GeneratedExchange[]) => new Set(some.map(({ operation }) => operation))
    const missed = operationsOf(exchanges).difference(operationsOf(accepted(true)))
    expect(beyondSchemathesis[framework]).to.include.members([...missed])
    expect(accepted(true).length).to.be.above(300)
  })

  it('forwards every valid request that the service accepts', () => {
    expectNone(accepted(true).filter((exchange) => !passesThrough(exchange)))
  })

  it('rejects an invalid request that the service accepts only if the guide lists its class', () => {
    const rejected = accepted(false).filter((exchange) => !passesThrough(exchange))
    expect(rejected).to.not.be.empty
    expectNone(rejected.filter((exchange) => !classOf(exchange)))
  })

  it('keeps every invalid JSON body from the service', () => {
    const invalid = exchanges
      .filter(({ jsonDefect }) => jsonDefect && !partlyCheckedFields.test(jsonDefect))
      .filter(({ request }) => framework !== 'spring' || !unknownSpringTag.test(request.body ?? ''))
    expect(invalid.length).to.be.above(100)
    expectNone(invalid.filter(({ proxied }) => proxied.isForwarded))
  })
}

function browserSuite(framework: Framework, api: () => BaseUrls): void {
  const headers = { 'Content-Type': 'application/json' }
  const postOf = (book: JsonObject) => ({ method: 'POST', headers, body: JSON.stringify(book) })
  const calls = [
    ['a JSON body', '/books', postOf({ title: 'Emma' })],
    ['an Authorization header', '/books/1', { method: 'DELETE', headers: { Authorization: 'Bearer token' } }],
  ] as const

  /** Returns the statuses that a page sees directly and through the gateway. 0 is a failed fetch. */
  async function statusesFrom(page: string, path: string, init: object): Promise<number[]> {
    const { browser } = stage
    // A new window has no cached preflights.
    await browser.reset()
    await browser.open(page)
    const urls = [api().service, api().gateway].map((base) => `${base}${requestsFor(framework).path(path)}`)
    const statusOf = async (url: string, options: object) =>
      (await fetch(url, options).catch(() => undefined))?.status ?? 0
    return Promise.all(urls.map((url) => browser.run(statusOf, url, init)))
  }

  for (const [name, path, init] of calls) {
    it(`forwards a call with ${name}`, async () => {
      const [direct, proxied] = await statusesFrom(stage.allowedOrigin, path, init)
      expect(direct).to.be.within(200, 204)
      expect(proxied).to.equal(direct)
    })

    it(`fails a call with ${name} if the service refuses its origin`, async () => {
      expect(await statusesFrom(stage.refusedOrigin, path, init)).to.deep.equal([0, 0])
    })
  }

  it("rejects an invalid body without the service's CORS headers, so that the fetch fails", async () => {
    const [direct, proxied] = await statusesFrom(stage.allowedOrigin, '/books', postOf({}))
    expect(direct).to.be.oneOf([400, 422])
    expect(proxied).to.equal(0)
  })
}

function adviceSuite(origin: () => string): void {
  const statusesOf = (...paths: string[]) =>
    Promise.all(paths.map(async (path) => (await stage.node.call(path)).status))

  it('exempts a path with a second route, on a second service if a prefix must be stripped', async () => {
    await stage.create('/services', { name: 'pay', url: origin() })
    await stage.create('/services/pay/routes', { name: 'pay', paths: ['/pay'] })
    await stage.create('/routes/pay/plugins', await validatorFor(`${origin()}/openapi.json`))
    expect(await statusesOf('/pay/docs', '/pay/api/files/a/b')).to.deep.equal([400, 400])
    await stage.create('/services/pay/routes', { paths: ['/docs'], strip_path: false })
    await stage.create('/services', { name: 'files', url: `${origin()}/api/files` })
    await stage.create('/services/files/routes', { paths: ['/pay/api/files'] })
    expect(await statusesOf('/docs', '/pay/api/files/a/b', '/pay/api/books?limit=0')).to.deep.equal([
      200, 200, 400,
    ])
  })

  it('checks all but a pattern with lookahead, with skip_unsupported_patterns', async () => {
    const service = `${origin()}/accounts`
    const strict = await validatorFor(`${service}/openapi.json`)
    expect((await stage.node.askGateway('POST', '/plugins', strict)).status).to.equal(400)
    const skipping = await validatorFor(`${service}/openapi.json`, { skip_unsupported_patterns: true })
    const gateway = await stage.addService('accounts', service, skipping)
    const requests = [
      { name: 'ann', password: 'one digit: 1' },
      { name: 'ann', password: 'no digit at all' },
      { name: 'ann'.repeat(7), password: 'one digit: 1' },
    ].map((json) => ({ method: 'POST', url: '/new', json }))
    const exchanges = await compareListed(stage.python, { service, gateway }, requests)
    expect(exchanges.map(({ proxied }) => proxied.status)).to.deep.equal([200, 422, 400])
  })
}

/** Declares a test for each request. One Python process sends them all. */
function itCompares(
  verb: string,
  requests: Requests,
  urls: () => BaseUrls,
  check: (one: Exchange) => void,
): void {
  const names = Object.keys(requests).filter((name) => requests[name])
  const applicable = Object.values(requests).filter((request) => request !== false)
  let exchanges: Promise<Exchange[]> | undefined
  for (const [index, name] of names.entries())
    it(`${verb} ${name}`, async () => {
      exchanges ??= compareListed(stage.python, urls(), applicable)
      check((await exchanges)[index] as Exchange)
    })
}

function expectForwarded(exchange: Exchange): void {
  const { direct, proxied } = exchange
  expect(direct.status, describeExchange(exchange)).to.be.within(200, 204)
  expect(proxied, describeExchange(exchange)).to.deep.equal({ ...direct, isForwarded: true })
}

function expectRejectedFirst(exchange: Exchange): void {
  expect(exchange.direct.status, describeExchange(exchange)).to.be.oneOf([400, 422])
  expect(exchange.proxied, describeExchange(exchange)).to.include({ status: 400, isForwarded: false })
  // Otherwise, a wrong base path would pass for a check.
  expect(classOf(exchange)).to.not.equal('Undeclared path or method')
}

/** Shows the shortest few, which are the easiest to read. */
function expectNone(exchanges: readonly Exchange[]): void {
  const shortest = [...new Set(exchanges.map(describeExchange))].sort((a, b) => a.length - b.length)
  expect(exchanges.length, shortest.slice(0, 10).join('\n')).to.equal(0)
}
