// What the tests of generated documents share: a node, Python, and a browser with pages on two origins.
// TEST_RELEASE chooses the commit of the node.
import { once } from 'node:events'
import { mkdtemp, rm } from 'node:fs/promises'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { testDatabase } from '../../support/datastore/postgres.ts'
import { NodeProcess } from '../../support/node/node-process.ts'
import { checkOutRelease } from '../../support/node/released-checkout.ts'
import { Browser } from '../../support/programs/browser.ts'
import { requireProgram } from '../../support/programs/program.ts'
import { type Framework, requireFrameworksPython, startService } from './framework-service.ts'

const { TEST_RELEASE } = process.env

export class Stage {
  python!: string
  node!: NodeProcess
  browser!: Browser
  /** The origin of a blank page that the services allow. */
  allowedOrigin!: string
  refusedOrigin!: string
  readonly #resources = new AsyncDisposableStack()

  async start(context: Mocha.Context): Promise<void> {
    const resources = this.#resources
    this.python = requireFrameworksPython(context)
    const chromium = requireProgram(context, 'chromium-headless-shell')
    this.browser = resources.adopt(await Browser.start(chromium), (made) => made.stop())
    this.allowedOrigin = await this.#serveBlankPage()
    this.refusedOrigin = await this.#serveBlankPage()
    const release =
      TEST_RELEASE && resources.adopt(await checkOutRelease(context, TEST_RELEASE), (made) => made.remove())
    const database = resources.adopt(await testDatabase(), (made) => made.drop())
    const node = await NodeProcess.start(database, {}, release ? { checkout: release.dir } : {})
    this.node = resources.adopt(node, (made) => made.remove())
  }

  stop(): Promise<void> {
    return this.#resources.disposeAsync()
  }

  /** Resolves with the service's origin. */
  async startService(context: Mocha.Context, framework: Framework): Promise<string> {
    const tempDir = await mkdtemp(join(tmpdir(), 'troop-frameworks-'))
    this.#resources.defer(() => rm(tempDir, { recursive: true }))
    const server = await startService(context, framework, { corsOrigin: this.allowedOrigin, tempDir })
    this.#resources.defer(() => server.stop())
    return `http://127.0.0.1:${server.port}`
  }

  /** Adds a service with a validator, and a route that strips `/<name>`. Resolves with the route's URL. */
  async addService(name: string, url: string, validator: JsonObject): Promise<string> {
    await this.create('/services', { name, url })
    await this.create(`/services/${name}/plugins`, validator)
    await this.create(`/services/${name}/routes`, { paths: [`/${name}`] })
    return `${this.node.proxy}/${name}`
  }

  async create(path: string, entity: JsonObject): Promise<void> {
    const { status, text } = await this.node.askGateway('POST', path, entity)
    expect(status, text).to.equal(201)
  }

  async #serveBlankPage(): Promise<string> {
    const server = http.createServer((_, response) => response.setHeader('content-type', 'text/html').end())
    await once(server.listen(0, '127.0.0.1'), 'listening')
    this.#resources.defer(() => server.close().closeAllConnections())
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  }
}

/** Returns an oas-validation plugin with the document that a service generates, unedited. */
export async function validatorFor(documentUrl: string, config: JsonObject = {}): Promise<JsonObject> {
  const document = await (await fetch(documentUrl)).text()
  const fields = { api_spec: document, api_spec_encoded: false, verbose_response: true }
  return { name: 'oas-validation', config: { ...fields, ...config } }
}
