// A guard on Kong's PDK for JavaScript, like that in ../go-guard.
const { setTimeout } = require('node:timers/promises')

class Plugin {
  constructor(config) {
    this.config = config
  }

  async access(kong) {
    const key = await kong.request.getHeader('x-key')
    const task = await kong.request.getHeader('x-task')
    if (task === 'hang') await new Promise(() => console.log('js-guard hangs'))
    if (task === 'raise') throw new Error('as asked')
    if (task === 'roles' && !(await kong.ctx.shared.get('roles')).includes('admin'))
      return kong.response.exit(403)
    if (task === 'body') await kong.request.getBody().catch(({ message }) => kong.response.exit(400, message))
    if (task === 'sleep') await setTimeout(Number(await kong.request.getHeader('x-ms')))
    if (task === 'echo') {
      const seen = `${(await kong.router.getRoute()).name} ${await kong.nginx.get_tls1_version_str()}`
      return kong.response.exit(201, await kong.request.getRawBody(), { 'x-seen': seen })
    }
    if (key !== this.config.key) return kong.response.exit(401, 'no key')
    await kong.service.request.setHeader('x-pid', String(process.pid))
  }
}

module.exports = { Plugin, Schema: [{ key: { type: 'string' } }], Version: '1.0', Priority: 1000 }
