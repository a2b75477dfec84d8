// A plugin server as a program: `node guard-server.ts SOCKET [-dump]`. Its plugin admits requests with
// `X-Key: open`, and sends its pid upstream. `X-Task: crash` or `hang` makes it fail in the middle of a
// phase.
import { rmSync } from 'node:fs'
import { ScriptedServer, scriptedSchema } from './scripted-server.ts'

const [socket = '', flag] = process.argv.slice(2)

if (flag === '-dump') {
  console.log(
    JSON.stringify([{ Name: 'scripted', Priority: 1000, Phases: ['access'], Schema: scriptedSchema }]),
  )
} else {
  const server = new ScriptedServer(socket)
  server.script = function* () {
    const task = yield ['kong.request.get_header', 'x-task']
    if (task === 'crash') process.exit(1)
    if (task === 'hang') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    if ((yield ['kong.request.get_header', 'x-key']) !== 'open') yield ['kong.response.exit', 401]
    else yield ['kong.service.request.set_header', 'x-pid', String(process.pid)]
  }
  rmSync(socket, { force: true })
  await server.start()
}
