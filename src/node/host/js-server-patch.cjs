// Preloaded into each plugin server that runs on Node. kong-pdk catches a plugin's exception and reports that
// the phase has ended, which would let the request pass. This patch reports the exception instead. It is plain
// CommonJS, because the server may run on an older Node.
// See `HandleEvent` in https://github.com/Kong/kong-js-pdk/blob/master/server.js
const { prototype: modules } = require('node:module')

const load = modules.require
modules.require = function (id) {
  const exported = load.call(this, id)
  const server = /\/server(\.js)?$/.test(id) ? exported?.prototype : undefined
  if (server?.HandleEvent && !server.step_error) patch(server)
  return exported
}

function patch(server) {
  // The node sends the error of a call under this name, so an unpatched server never throws it.
  server.step_error = server.StepError
  const start = server.StartInstance
  server.StartInstance = async function (config) {
    const status = await start.call(this, config)
    reportExceptions(this.instances.get(status.Id))
    return status
  }
}

function reportExceptions(instance) {
  const execute = instance.executePhase
  instance.executePhase = async (phase, kong) => {
    try {
      await execute.call(instance, phase, kong)
    } catch (error) {
      // The node fails the request at this call, and does not reply. The server then logs the exception.
      if (phase !== 'log') kong.exception()
      throw error
    }
  }
}
