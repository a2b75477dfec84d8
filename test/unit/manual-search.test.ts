// The manual's search finds the answers to questions in the words that operators use.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { SearchIndex } from '../../src/build/manual/browser/search-index.ts'
import { parsePage } from '../../src/build/manual/page.ts'
import { sidebarOf } from '../../src/build/manual/sidebar.ts'
import { root } from '../support/sources.ts'

/** Each query is paired with part of the URL that answers it. */
const questions = {
  'longest path routing breaks': 'paths.html#why-does-the-wrong-route',
  'path_handling v1 trailing slash': 'paths.html#trailing-slashes',
  'default fallback route': 'paths.html#add-a-catch-all',
  'tcp route no response': 'streams.html#why-is',
  'jwt token expired': 'jwt.html',
  'exclude path from authentication': 'public-path.html',
  'anonymous consumer': 'plugins.html#allow-anonymous',
  'whitelist ip addresses': 'ip-restriction.html',
  'mutual tls client authentication': 'mtls-auth.html',
  'ratelimit per consumer': 'rate-limiting.html',
  'Self-signed upstream cert': 'https.html#an-https-backend',
  'wrong SNI sent to backend': 'proxying.html#which-host-header',
  'plain HTTP request was sent to HTTPS port': 'troubleshooting.html#ssl-wrong-version',
  'random 502 connection reset by peer': 'troubleshooting.html#intermittent',
  'upstream timed out 504': 'troubleshooting.html',
  'request entity too large': 'troubleshooting.html#413',
  '499 status code': 'troubleshooting.html#slow-requests',
  'log request and response body': 'log-bodies.html',
  'prometheus metrics missing': 'prometheus.html#why-are',
  "Kong doesn't start": 'errors.html#the-node-does-not-start',
  'listen on port 80': 'listeners.html#listen-on',
  'postgresql password authentication failed': 'postgres.html#troop-cannot-connect',
  'no pg_hba.conf entry for host': 'postgres.html#troop-cannot-connect',
  'dbless mode reload config': 'kong-file.html',
  'admin api pagination size': 'admin-api.html#pagination',
  'golang plugin': 'go-plugin.html',
  'order in which plugins run': 'plugins.html#plugin-execution-order',
  'import openapi file': 'missing.html#can-i-import',
  'swagger import': 'missing.html#can-i-import',
  'validate request body': 'request-validat',
  'combine responses': 'missing.html#can-i-combine',
  'aggregate multiple api responses': 'missing.html#can-i-combine',
  'timeout per route': 'troubleshooting.html#set-a-timeout-per-route',
  'api versioning': 'paths.html#api-versioning',
  gzip: 'guides/compression.html',
  'backup server': 'load-balancing.html#4-keep-a-backup-server',
  'rewrite cookie path': 'redirects.html',
  'circuit breaker': 'overload.html#retry-budgets',
}

describe('search of the manual @slow', () => {
  let index: SearchIndex
  const urlsFor = (query: string) => index.find(query).map(({ section }) => section.url)

  before(() => {
    const read = (path: string) => readFileSync(join(root, 'docs', path), 'utf8')
    const paths = globSync('{start,guides,from-kong,reference}/**/*.md', { cwd: join(root, 'docs') })
    const pages = paths.map((path) => parsePage(path, read(path)))
    const links = sidebarOf(read('README.md'), pages).flatMap(({ links }) => links)
    const labelOf = (url: string) =>
      links.flatMap((link) => (link.url === url ? link.keywords : [])).join(' ')
    const sections = pages.flatMap(({ sections }) => sections)
    index = new SearchIndex(sections.map((section) => ({ ...section, label: labelOf(section.url) })))
  })

  for (const [query, url] of Object.entries(questions))
    it(`answers "${query}" in the top three hits`, () => {
      expect(urlsFor(query).slice(0, 3).join('\n')).to.include(url)
    })

  it('finds a synonym in any of its forms, and quotes the line that contains it', () => {
    const filler = 'This line is about something else. '.repeat(10)
    const text = `${filler}\nRemove the hostname of the backend with a GET request.`
    const small = new SearchIndex([{ url: 'a.html', pageTitle: 'A', heading: 'A', depth: 1, text }])
    const marked = {
      removing: 'Remove',
      deleted: 'Remove',
      hostnames: 'hostname',
      upstreams: 'backend',
      get: 'GET',
    }
    for (const [query, word] of Object.entries(marked))
      expect(small.find(query)[0]?.excerpt[1], query).to.equal(word)
  })

  it('ranks an exact name or message first, even if it contains synonyms or noise words', () => {
    expect(urlsFor('ssl_cert_path')[0]).to.equal('reference/configuration.html#ssl_cert_path')
    expect(urlsFor('kong_env')[0]).to.equal('reference/configuration.html#kong_env')
    expect(urlsFor('Please use HTTPS protocol')[0]).to.include('errors.html#errors-returned')
    expect(urlsFor('basic-auth')[0]).to.equal('reference/plugins/basic-auth.html')
  })
})
