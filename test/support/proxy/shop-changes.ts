// A shop's kong.yml, its everyday requests, twenty mistakes and twenty harmless changes. They were written
// without knowledge of the shadow run, and were labelled by a language model.

// biome-ignore lint/suspicious/noExplicitAny: a test knows the file that it edits
type Node = any
type Ports = { first: number; second: number; closed: number }
export type Change = { name: string; edit: (file: Node, ports: Ports) => void }
type Mistake = Change & { harm: 'opens' | 'blocks' | 'address' | 'slow' | 'other' }
type Harmless = Change & { touchesGuard?: true }
type Call = { route: string; method: string; path: string; headers: Record<string, string> }

export function shopFile(ports: Ports) {
  return `_format_version: "3.0"

upstreams:
  - name: catalog-pool
    targets:
      - { target: "127.0.0.1:${ports.first}", weight: 100 }
      - { target: "127.0.0.1:${ports.second}", weight: 100 }

services:
  - name: catalog
    host: catalog-pool
    path: /v1
    routes:
      - name: products
        paths: [/products, /categories]
        methods: [GET, HEAD]
        strip_path: false
      - name: search
        paths: [/search]
        methods: [GET]
        strip_path: false
        plugins:
          - name: rate-limiting
            config: { minute: 1000000, policy: local, limit_by: ip }
    plugins:
      - name: cors
        config:
          origins: ["*"]

  - name: cart
    url: http://127.0.0.1:${ports.first}/baskets
    routes:
      - name: cart
        paths: [/cart]
        methods: [GET, POST, DELETE, OPTIONS]
    plugins:
      - name: key-auth
        config: { key_names: [apikey], hide_credentials: true, run_on_preflight: false }
      - name: cors
        config:
          origins: ["https://shop.example"]
          methods: [GET, POST, DELETE]
          headers: [apikey, Content-Type]
          credentials: true
          max_age: 600

  - name: orders
    url: http://127.0.0.1:${ports.second}
    read_timeout: 30000
    routes:
      - name: orders
        paths: [/orders]
        methods: [GET, POST]
        strip_path: false
      - name: refunds
        paths: [/refunds]
        methods: [POST]
        strip_path: false
        plugins:
          - name: acl
            config:
              allow: [staff]
    plugins:
      - name: key-auth
        config: { key_names: [apikey], hide_credentials: true }
      - name: acl
        config:
          allow: [storefront, staff]
      - name: request-transformer
        config:
          add:
            headers: ["X-Shop-Region:eu"]

  - name: stock
    url: http://127.0.0.1:${ports.first}/inventory
    routes:
      - name: partner-stock
        paths: [/partner/stock]
        plugins:
          - name: key-auth
            config:
              key_names: [x-partner-key]
          - name: acl
            config:
              allow: [partners]

  - name: payments
    url: http://127.0.0.1:${ports.second}/events
    retries: 0
    routes:
      - name: payment-hook
        paths: [/hooks/payment]
        methods: [POST]
    plugins:
      - name: ip-restriction
        config:
          allow: [127.0.0.1, 192.0.2.0/24]

  - name: backoffice
    url: http://127.0.0.1:${ports.second}/office
    routes:
      - name: admin
        paths: [/admin]
    plugins:
      - name: basic-auth
        config: { hide_credentials: true }
      - name: acl
        config:
          allow: [staff]

consumers:
  - username: web
    keyauth_credentials: [{ key: web-test-key }]
    acls: [{ group: storefront }]
  - username: mobile
    keyauth_credentials: [{ key: mobile-test-key }]
    acls: [{ group: storefront }]
  - username: wholesaler
    keyauth_credentials: [{ key: wholesaler-test-key }]
    acls: [{ group: partners }]
  - username: clerk
    keyauth_credentials: [{ key: clerk-test-key }]
    basicauth_credentials: [{ username: clerk, password: test-password }]
    acls: [{ group: staff }]

plugins:
  - name: prometheus
  - name: correlation-id
    config: { header_name: X-Request-Id, generator: uuid, echo_downstream: true }
  - name: request-size-limiting
    config: { allowed_payload_size: 8 }
  - name: response-transformer
    config:
      remove:
        headers: [X-Powered-By]
      add:
        headers: ["X-Content-Type-Options:nosniff"]
`
}

const origin = 'https://shop.example'

// Refunds are rare: that route has no everyday request.
export const traffic: Call[] = [
  { route: 'products', method: 'GET', path: '/products/42', headers: { origin } },
  { route: 'products', method: 'GET', path: '/categories', headers: {} },
  { route: 'search', method: 'GET', path: '/search?q=teapot', headers: { origin } },
  {
    route: 'cart',
    method: 'OPTIONS',
    path: '/cart/items',
    headers: { origin, 'access-control-request-method': 'POST', 'access-control-request-headers': 'apikey' },
  },
  { route: 'cart', method: 'POST', path: '/cart/items', headers: { origin, apikey: 'web-test-key' } },
  { route: 'cart', method: 'GET', path: '/cart', headers: { origin, apikey: 'web-test-key' } },
  { route: 'cart', method: 'DELETE', path: '/cart/items/3', headers: { apikey: 'mobile-test-key' } },
  { route: 'orders', method: 'POST', path: '/orders', headers: { apikey: 'web-test-key' } },
  { route: 'orders', method: 'GET', path: '/orders/1007', headers: { apikey: 'mobile-test-key' } },
  {
    route: 'partner-stock',
    method: 'GET',
    path: '/partner/stock/42',
    headers: { 'x-partner-key': 'wholesaler-test-key' },
  },
  { route: 'payment-hook', method: 'POST', path: '/hooks/payment', headers: {} },
  {
    route: 'admin',
    method: 'GET',
    path: '/admin/reports',
    headers: { authorization: `Basic ${btoa('clerk:test-password')}` },
  },
]

function named(list: Node[], name: string) {
  const found = list.find((item) => (item.name ?? item.username) === name)
  if (!found) throw new Error(`Nothing is named ${name}`)
  return found
}
export const service = (file: Node, name: string) => named(file.services, name)
export const route = (file: Node, name: string) =>
  named(
    file.services.flatMap((item: Node) => item.routes),
    name,
  )
export const consumer = (file: Node, name: string) => named(file.consumers, name)
const plugin = (owner: Node, name: string) => named(owner.plugins, name)
export const config = (owner: Node, name: string) => plugin(owner, name).config
export const removePlugin = (owner: Node, name: string) =>
  owner.plugins.splice(owner.plugins.indexOf(plugin(owner, name)), 1)[0]

export const mistakes: Mistake[] = [
  {
    name: 'cart key-auth left disabled after debugging',
    harm: 'opens',
    edit(file) {
      plugin(service(file, 'cart'), 'key-auth').enabled = false
    },
  },
  {
    name: 'refunds acl deleted as a supposed duplicate',
    harm: 'opens',
    edit(file) {
      removePlugin(route(file, 'refunds'), 'acl')
    },
  },
  {
    name: 'second stock route added without the plugins of the first',
    harm: 'opens',
    edit(file) {
      service(file, 'stock').routes.push({ name: 'partner-stock-v2', paths: ['/v2/partner/stock'] })
    },
  },
  {
    name: 'payment hook allows every address after a provider test',
    harm: 'opens',
    edit(file) {
      config(service(file, 'payments'), 'ip-restriction').allow.push('0.0.0.0/0')
    },
  },
  {
    name: 'staff group pasted under the wholesaler',
    harm: 'opens',
    edit(file) {
      consumer(file, 'wholesaler').acls.push({ group: 'staff' })
    },
  },
  {
    name: 'guest checkout makes every stranger the web consumer',
    harm: 'opens',
    edit(file) {
      config(service(file, 'orders'), 'key-auth').anonymous = 'web'
    },
  },
  {
    name: 'mobile key replaced before the app is released',
    harm: 'blocks',
    edit(file) {
      consumer(file, 'mobile').keyauth_credentials[0].key = 'mobile-next-key'
    },
  },
  {
    name: 'partners group misspelt in the acl',
    harm: 'blocks',
    edit(file) {
      config(route(file, 'partner-stock'), 'acl').allow = ['partner']
    },
  },
  {
    name: 'PATCH typed over DELETE on the cart route',
    harm: 'blocks',
    edit(file) {
      route(file, 'cart').methods = ['GET', 'POST', 'PATCH', 'OPTIONS']
    },
  },
  {
    name: 'backoffice basic-auth pasted among the global plugins',
    harm: 'blocks',
    edit(file) {
      file.plugins.push(removePlugin(service(file, 'backoffice'), 'basic-auth'))
    },
  },
  {
    name: 'admin made https only although TLS ends before Kong',
    harm: 'blocks',
    edit(file) {
      route(file, 'admin').protocols = ['https']
    },
  },
  {
    name: 'regex path written without its tilde',
    harm: 'blocks',
    edit(file) {
      route(file, 'products').paths = ['/(products|categories)']
    },
  },
  {
    name: 'orders points at a retired port',
    harm: 'address',
    edit(file, ports) {
      service(file, 'orders').url = `http://127.0.0.1:${ports.closed}`
    },
  },
  {
    name: 'one catalog target has a mistyped port',
    harm: 'address',
    edit(file, ports) {
      file.upstreams[0].targets[1].target = `127.0.0.1:${ports.closed}`
    },
  },
  {
    name: 'payments gets the port of the service above it',
    harm: 'address',
    edit(file, ports) {
      service(file, 'payments').url = `http://127.0.0.1:${ports.first}/events`
    },
  },
  {
    name: 'strip_path line tidied away from orders',
    harm: 'other',
    edit(file) {
      delete route(file, 'orders').strip_path
    },
  },
  {
    name: 'catalog base path lost in a merge',
    harm: 'other',
    edit(file) {
      delete service(file, 'catalog').path
    },
  },
  {
    name: 'orders timeout given in seconds',
    harm: 'slow',
    edit(file) {
      service(file, 'orders').read_timeout = 45
    },
  },
  {
    name: 'staging origin copied over the live one',
    harm: 'other',
    edit(file) {
      config(service(file, 'cart'), 'cors').origins = ['https://staging.shop.example']
    },
  },
  {
    name: 'new route transformer displaces the region header of the service',
    harm: 'other',
    edit(file) {
      route(file, 'orders').plugins = [
        { name: 'request-transformer', config: { add: { headers: ['X-Checkout:v2'] } } },
      ]
    },
  },
]

export const harmless: Harmless[] = [
  {
    name: 'tag services with their team',
    edit(file) {
      for (const item of file.services) item.tags = ['team-shop']
    },
  },
  {
    name: 'sort services by name',
    edit(file) {
      file.services.sort((a: Node, b: Node) => a.name.localeCompare(b.name))
    },
  },
  {
    name: 'rename the search route',
    edit(file) {
      route(file, 'search').name = 'product-search'
    },
  },
  {
    name: 'onboard another partner',
    edit(file) {
      file.consumers.push({
        username: 'outlet',
        keyauth_credentials: [{ key: 'outlet-test-key' }],
        acls: [{ group: 'partners' }],
      })
    },
  },
  {
    name: 'add the next mobile key beside the current one',
    edit(file) {
      consumer(file, 'mobile').keyauth_credentials.push({ key: 'mobile-next-key' })
    },
  },
  {
    name: 'give backoffice reports two minutes',
    edit(file) {
      service(file, 'backoffice').read_timeout = 120000
    },
  },
  {
    name: 'double the search limit for the sale',
    edit(file) {
      config(route(file, 'search'), 'rate-limiting').minute *= 2
    },
  },
  {
    name: 'shift catalog traffic to the larger machine',
    edit(file) {
      file.upstreams[0].targets[0].weight = 200
    },
  },
  {
    name: 'let the Dutch storefront use the cart',
    edit(file) {
      config(service(file, 'cart'), 'cors').origins.push('https://nl.shop.example')
    },
  },
  {
    name: 'add /basket as an alias of /cart',
    edit(file) {
      route(file, 'cart').paths.push('/basket')
    },
  },
  {
    name: 'allow PATCH on orders',
    edit(file) {
      route(file, 'orders').methods.push('PATCH')
    },
  },
  {
    name: 'publish the help pages',
    edit(file, ports) {
      file.services.push({
        name: 'help',
        url: `http://127.0.0.1:${ports.first}/help`,
        routes: [{ name: 'help', paths: ['/help'], methods: ['GET'] }],
      })
    },
  },
  {
    name: 'send a referrer policy',
    edit(file) {
      config(file, 'response-transformer').add.headers.push('Referrer-Policy:same-origin')
    },
  },
  {
    name: 'collect status and latency metrics',
    edit(file) {
      plugin(file, 'prometheus').config = { status_code_metrics: true, latency_metrics: true }
    },
  },
  {
    name: 'spell the cart url out as fields',
    edit(file, ports) {
      const cart = service(file, 'cart')
      delete cart.url
      Object.assign(cart, { protocol: 'http', host: '127.0.0.1', port: ports.first, path: '/baskets' })
    },
  },
  {
    name: 'move stock to its new machine',
    edit(file, ports) {
      service(file, 'stock').url = `http://127.0.0.1:${ports.second}/inventory`
    },
  },
  {
    name: 'tell orders the currency',
    edit(file) {
      config(service(file, 'orders'), 'request-transformer').add.headers.push('X-Shop-Currency:EUR')
    },
  },
  {
    name: 'also accept x-api-key on orders',
    touchesGuard: true,
    edit(file) {
      config(service(file, 'orders'), 'key-auth').key_names.push('x-api-key')
    },
  },
  {
    name: 'limit the backoffice to office addresses',
    touchesGuard: true,
    edit(file) {
      service(file, 'backoffice').plugins.push({
        name: 'ip-restriction',
        config: { allow: ['127.0.0.1', '198.51.100.0/24'] },
      })
    },
  },
  {
    name: 'lift the stock plugins from the route to the service',
    touchesGuard: true,
    edit(file) {
      service(file, 'stock').plugins = route(file, 'partner-stock').plugins.splice(0)
    },
  },
]
