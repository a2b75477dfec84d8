// The configuration file of a small shop, and changes that break it although their plans look harmless.

// biome-ignore lint/suspicious/noExplicitAny: a test knows the file that it edits
export type Edit = (file: any) => unknown

export function shopFile(url: string, ...edits: Edit[]): string {
  const service = (name: string, path: string, plugins: object[] = []) => ({
    name,
    url: `${url}/${name}`,
    routes: [{ name, paths: [path] }],
    plugins,
  })
  const file = {
    _format_version: '3.0',
    services: [
      service('web', '/'),
      service('orders', '/orders', [{ name: 'key-auth' }]),
      service('reports', '/reports'),
    ],
    consumers: [{ username: 'alice', keyauth_credentials: [{ key: 'secret-key' }] }],
    plugins: [],
  }
  for (const edit of edits) edit(file)
  return JSON.stringify(file)
}

export const mistakes = {
  methods: (file) => Object.assign(file.services[0].routes[0], { methods: ['GET'] }),
  pattern: (file) => file.services[0].routes.push({ name: 'items', paths: ['~/\\w+/\\d+/items'] }),
  deletion: (file) => file.services[2].routes.pop(),
  range: (file) => file.plugins.push({ name: 'ip-restriction', config: { allow: ['10.0.0.0/8'] } }),
  keyName: (file) => Object.assign(file.services[1].plugins[0], { config: { key_names: ['token'] } }),
} satisfies Record<string, Edit>
