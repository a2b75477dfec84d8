import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeGroup } from '../../support/node/node-group.ts'
import { sharedGroup } from '../../support/node/shared-group.ts'

describe('proxy-cache on several nodes', () => {
  let group: NodeGroup
  before(async () => {
    group = await sharedGroup()
  })

  const admin = (node: number, method: string, path: string, body?: JsonObject) =>
    fetch(`${group.nodes[node]?.gatewayAdmin}${path}`, {
      method,
      ...(body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }),
    })
  /** Sends two requests to each node, since its workers share what they store. */
  const statuses = async (path = '/cached') => {
    const found: (string | null)[] = []
    for (const node of group.nodes)
      for (let i = 0; i < 2; i++) found.push((await node.call(path)).headers.get('x-cache-status'))
    return found
  }

  it('purges one response, or all, on every node when the request returns', async () => {
    await admin(0, 'PUT', '/services/s', { url: group.upstream.url })
    await admin(0, 'POST', '/services/s/routes', { name: 'r', paths: ['/cached'] })
    const { id } = (await (
      await admin(0, 'POST', '/routes/r/plugins', { name: 'proxy-cache', config: { strategy: 'memory' } })
    ).json()) as JsonObject
    const filled = group.nodes.flatMap(() => ['Miss', 'Hit'])
    const hits = group.nodes.flatMap(() => ['Hit', 'Hit'])
    expect(await statuses()).deep.equal(filled)
    expect(await statuses()).deep.equal(hits)

    const dropped = await admin(1, 'DELETE', '/proxy-cache')
    expect([dropped.status, dropped.headers.get('x-troop-applied')]).deep.equal([204, '3/3'])
    expect(await statuses()).deep.equal(filled)

    const key = (await group.nodes[0]?.call('/cached'))?.headers.get('x-cache-key')
    const paths = [`/proxy-cache/${key}`, `/proxy-cache/${id}/caches/${key}`]
    for (const path of paths)
      expect(await (await admin(1, 'GET', path)).json()).include({ status: 200, ttl: 300, version: 1 })
    expect((await admin(0, 'DELETE', paths[1] as string)).status).equal(204)
    for (const path of paths) {
      const gone = await admin(1, 'GET', path)
      expect([gone.status, await gone.json()]).deep.equal([404, { message: 'Not found' }])
    }
    expect((await admin(0, 'DELETE', paths[0] as string)).status).equal(404)
    expect(await statuses()).deep.equal(filled)
  })

  it('purges one URL on every node, with any query string, and keeps the others', async () => {
    const purge = (url: string) => admin(1, 'DELETE', `/proxy-cache?url=${encodeURIComponent(url)}`)
    const paths = ['/cached/caf%C3%A9', '/cached/caf%C3%A9?page=2', '/cached/other']
    const firstStatuses = async () =>
      (await Promise.all(paths.map(statuses))).map((all) => [...new Set(all)].join())
    await firstStatuses()
    for (const url of ['http://127.0.0.1:8000/cached/café?page=1', ' 127.0.0.1/Cached/caf%c3%a9 ']) {
      const dropped = await purge(url)
      expect([dropped.status, dropped.headers.get('x-troop-applied')]).deep.equal([204, '3/3'])
      expect(await firstStatuses(), url).deep.equal(['Miss,Hit', 'Miss,Hit', 'Hit'])
    }
    for (const url of ['', '/cached/other', 'http://']) expect((await purge(url)).status, url).equal(400)
    expect(await firstStatuses()).deep.equal(['Hit', 'Hit', 'Hit'])
  })

  it('purges every URL, and warns about the parts of the request that it ignores', async () => {
    const [a, b] = ['url=127.0.0.1/cached/a', 'url=127.0.0.1/cached/b']
    const read = async (path: string) => (await group.nodes[0]?.call(path))?.headers.get('x-cache-status')
    const readBoth = async () => `${await read('/cached/a')} ${await read('/cached/b')}`
    await readBoth()
    for (const [query, expected, warning, body] of [
      [`${a}&${b}`, 'Miss Miss', /^$/],
      [`${a}?fields=*`, 'Miss Hit', /^$/],
      [`${a}&url=/cached/b`, 'Miss Hit', /^url\[1\]: ignored; expected a host and a path/],
      ['url=127.0.0.1/cached/*', 'Hit Hit', /^url\[0\]: "\*" is not a wildcard/],
      [`${a}?page=1&size=2`, 'Miss Hit', /^size: unknown parameter.*percent-encode/],
      ['uri=127.0.0.1/cached/a', 'Miss Miss', /^uri: unknown parameter.*whole cache/],
      ['', 'Miss Miss', /^body: .*whole cache/, { url: '127.0.0.1/cached/a' }],
      ['', 'Miss Miss', /^$/],
    ] as const) {
      const { status, headers } = await admin(1, 'DELETE', `/proxy-cache?${query}`, body)
      expect([status, await readBoth()], query).deep.equal([204, expected])
      expect(headers.get('x-troop-warning') ?? '', query).match(warning)
    }
  })
})
