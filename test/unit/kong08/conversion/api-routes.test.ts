import { expect } from 'chai'
import fc from 'fast-check'
import type { Row } from '../../../../src/base/json.ts'
import { ApiRoutes, serviceFields } from '../../../../src/kong08/conversion/api-routes.ts'
import { Router } from '../../../../src/kong08/routing/router.ts'
import { upstreamPath as pathOfApi } from '../../../../src/kong08/routing/upstream-path.ts'
import { upstreamPath } from '../../../../src/proxy/routing/plans/upstream-request.ts'
import type { Route } from '../../../../src/proxy/routing/router/route.ts'
import { RouteIndex } from '../../../../src/proxy/routing/router/route-index.ts'
import { fill } from '../../../support/catalog/projection.ts'
import { requestOf } from '../../../support/proxy/routing.ts'

const timeouts = { connect_timeout: 1, write_timeout: 2, read_timeout: 3 }

const name = fc
  .array(fc.constantFrom('a', 'bb', 'com'), { minLength: 1, maxLength: 3 })
  .map((labels) => labels.join('.'))
const host = fc.oneof(
  name,
  name.map((some) => `*.${some}`),
  name.map((some) => `${some}.*`),
  fc.constant(null),
)
/** `a` is a prefix of the others, and `.` is special in regular expressions. */
const path = fc
  .array(fc.constantFrom('a', 'a.b', 'a-b'), { maxLength: 2 })
  .map((segments) => `/${segments.join('/')}`)
const api = fc.record({
  request_host: host,
  request_path: fc.option(path),
  strip_request_path: fc.boolean(),
  base: fc.constantFrom('', '/', '/s', '/s/t/'),
})
const apis = fc.array(api, { minLength: 1, maxLength: 6 }).map((drawn) =>
  drawn
    .map(({ base, ...row }, n): Row => {
      return { id: `api-${n}`, created_at: n, name: `api-${n}`, upstream_url: `http://u.test${base}`, ...row }
    })
    .filter(
      (row, n, all) =>
        (row.request_host || row.request_path) &&
        ['request_host', 'request_path'].every(
          (field) => !row[field] || all.findIndex((other) => other[field] === row[field]) === n,
        ),
    ),
)

function indexOf(rows: readonly Row[]): RouteIndex {
  const index = new RouteIndex()
  const routes = new ApiRoutes(rows)
  for (const row of rows)
    for (const [n, fields] of routes.fieldsOf(row).entries())
      index.insert({ ...fields, id: `${row.id}-${n}`, service: row.id } as unknown as Route)
  return index
}

describe('the routes that are converted from Kong 0.8 APIs', () => {
  it('send each request of an API to the same path of its upstream, and only once the API is deleted @slow', () => {
    const check = fc.property(apis, name, path, fc.boolean(), (rows, host, path, isFolder) => {
      const uri = isFolder && path !== '/' ? `${path}/` : path
      const router = new Router()
      fill(router, rows)
      const index = indexOf(rows)
      const found = router.match([host], uri)
      // An API that gets no request can still match more of them as a route.
      if (!found) return
      const { by, api } = found
      const request = requestOf({ uri, host })
      const pathLength = by === 'path' && api.request_path !== '/' ? String(api.request_path).length : 0
      const exactness = { host: by === 'host' ? 2 : by === 'wildcard' ? 1 : 0, pathLength } as const
      expect(index.match(request, exactness), 'beside the API').to.equal(null)

      const match = index.match(request)
      // Which of two wildcards of one length wins depends on their age.
      const isTie = by === 'wildcard' && rows.some((row) => row !== api && isAsLong(row, api))
      if (!isTie) expect(match?.route.service).to.equal(api.id)
      if (!match || isTie) return
      const { path: base } = serviceFields(api, timeouts) ?? {}
      const isRoot = uri === '/' && api.strip_request_path && by === 'path'
      const sent = upstreamPath(match, request.path, (base as string | null) ?? undefined).path
      // A service with a path gets `/` as its folder.
      expect(isRoot ? sent.replace(/(?<=.)\/$/, '') : sent).to.equal(pathOfApi(found, uri))
    })
    fc.assert(check, { numRuns: 3000 })
  })
})

function isAsLong({ request_host: a }: Row, { request_host: b }: Row): boolean {
  return String(a).includes('*') && String(a).length === String(b).length
}
