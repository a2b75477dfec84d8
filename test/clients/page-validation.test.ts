// The Admin UI loads an OpenAPI document from a file, and shows the requests that violate it.
import { expect } from 'chai'
import {
  button,
  field,
  inspect,
  PageCluster,
  readToken,
  row,
  waitForHeadline,
} from '../support/admin/page.ts'
import { paymentsDocument, postPayment } from '../support/plugins/payments-document.ts'
import { requireProgram } from '../support/programs/program.ts'

describe('Admin UI with a request validator', () => {
  let cluster: PageCluster
  const api_spec = paymentsDocument()
  const pluginOf = async (route: string) => (await cluster.ask(`GET /routes/${route}/plugins`)).body.data[0]

  before(async function () {
    cluster = await PageCluster.start(requireProgram(this, 'chromium-headless-shell'))
    const routes = ['edited', 'strict', 'lenient'].map((name) => {
      const config = { api_spec, notify_only_request_validation_failure: name === 'lenient' }
      return { name, paths: [`/${name}`], plugins: [{ name: 'oas-validation', config }] }
    })
    await cluster.apply({ services: [{ name: 'pay', url: cluster.group.upstream.url, routes }] })
  })
  afterEach(() => cluster.closeTabs())
  after(() => cluster?.stop())

  it('stores a file in the format that Windows saves, and shows its size in place of its text', async () => {
    const text = 'openapi: 3.0.3\r\ninfo: {title: Zürich 100%, version: "1"}\r\npaths: {/a: {get: {}}}\r\n'
    const page = await cluster.open('/routes/edited')
    const choose = (buffer: Buffer) =>
      page.getByLabel('Choose a file').setInputFiles({ name: 'api.yaml', mimeType: 'text/yaml', buffer })
    await page.getByText(`api spec ${api_spec.length} bytes`).click()
    await choose(Buffer.from(text, 'latin1'))
    await page.getByText('api.yaml: the file is neither UTF-8 nor UTF-16').waitFor()
    await choose(Buffer.from(`\ufeff${text}`, 'utf16le'))
    await page.locator('ins', { hasText: `${Buffer.byteLength(text)} bytes` }).waitFor()
    expect(await field(page, 'API spec').inputValue()).to.include('Zürich')
    await inspect(page, 'validator-edit')
    await button(page, 'Save to 3 nodes').click()
    await waitForHeadline(page, /^Applied on 3 of 3 nodes in \d/)
    expect(await page.locator('main').innerText()).to.not.include('Zürich')
    expect((await pluginOf('edited')).config.api_spec).to.equal(text)
    const routePage = await cluster.open('/routes/edited')
    await routePage.locator('.diff del', { hasText: `${api_spec.length} bytes` }).waitFor()
  })

  it('groups invalid requests by rule, and shows a forwarded one as forwarded', async () => {
    const [node] = cluster.nodes
    for (const amount of ['a', 'b', undefined]) await postPayment(node, '/strict', amount)
    await postPayment(node, '/lenient', 'a')
    const page = await cluster.open('/explain')
    const wrongType = row(page, 'POST /payments: body /amount must be an integer')
    await button(wrongType.filter({ hasText: 'refused it with 400' }), 'Show 2').waitFor()
    await button(row(page, 'POST /payments: body must have the property'), 'Show 1').waitFor()
    await inspect(page, 'validator-refusals')
    await wrongType.filter({ hasText: 'forwarded it: 200' }).getByRole('link').click()
    await waitForHeadline(page, 'oas-validation found it invalid, but forwarded it: 200')
    await page.locator('.facts').getByText('body /amount must be an integer').waitFor()
    await page.locator('.flow').getByText('receives POST').waitFor()
    await inspect(page, 'validator-forwarded')
  })

  it('explains a request using the OpenAPI document, unless the token cannot read it', async () => {
    const explain = (method: string, token?: string) =>
      cluster.open(`/explain?method=${method}&url=http://a.test/strict/payments`, token)
    await (await explain('PUT')).getByText('must match an operation').waitFor()
    await (await explain('POST')).getByText('no body was given').waitFor()
    await (await explain('PUT', readToken)).locator('.flow').getByText('can only read').waitFor()
  })
})
