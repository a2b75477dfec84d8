// The program's entry, before any command runs: on whatever system and for whatever user.
import { type ChildProcess, execFile } from 'node:child_process'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { root } from '../../support/sources.ts'

interface Ended {
  /** Null when a signal ended it. */
  readonly code: number | null
  readonly stdout: string
  readonly stderr: string
}

/**
 * Runs `troop` after preloading `change`, which is the source of a module.
 * @param act  runs on the process meanwhile
 */
function troopAfter(
  change: string,
  words: readonly string[],
  { env = {}, act }: { env?: NodeJS.ProcessEnv; act?: (child: ChildProcess) => void } = {},
): Promise<Ended> {
  const preload = `data:text/javascript,${encodeURIComponent(change)}`
  const args = ['--import', preload, join(root, 'src', 'bin.ts'), ...words]
  return new Promise((resolve) => {
    const options = { env: { PATH: process.env.PATH, ...env } }
    const child = execFile(process.execPath, args, options, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, stdout, stderr }),
    )
    act?.(child)
  })
}

/** Simulates libuv's behaviour for a user that has only a numeric id. */
const withoutEntry = `
  import os from 'node:os'
  import { syncBuiltinESMExports } from 'node:module'
  const missing = (call) => { throw new Error(call + ' returned ENOENT') }
  os.userInfo = () => missing('uv_os_get_passwd')
  os.homedir = () => process.env.HOME ?? missing('uv_os_homedir')
  syncBuiltinESMExports()`

describe('troop program', () => {
  it('runs for a user without an entry in /etc/passwd, with and without HOME @slow', async () => {
    for (const env of [{ HOME: '/' }, {}]) {
      const { stdout, stderr } = await troopAfter(withoutEntry, ['status', '-c', '/dev/null'], { env })
      expect({ env, stderr }).to.deep.equal({ env, stderr: '' })
      expect(stdout).to.match(/\[ERR\] Troop is not running\n/)
    }
  })

  it('reports the required version of Node if started by an older one', async () => {
    const older = `Object.defineProperty(process.versions, 'node', { value: '20.20.2' })`
    const { code, stderr } = await troopAfter(older, ['version'])
    expect(code).to.equal(1)
    expect(stderr).to.match(
      /^\[ERR\] troop requires Node 24\.9 or newer, and .*\n {6}install a newer version/,
    )
  })

  it('exits on a signal as process 1, which has no default signal handlers @slow', async () => {
    const asFirst = `Object.defineProperty(process, 'pid', { value: 1 })`
    // Without a response, nothing but the signal can end the command.
    const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1')
    await once(silent, 'listening')
    const { port } = silent.address() as AddressInfo
    const { code } = await troopAfter(asFirst, ['config', 'export', '--admin', `127.0.0.1:${port}`], {
      act: (child) => silent.once('connection', () => child.kill('SIGTERM')),
    })
    silent.close()
    expect(code).to.equal(143)
  })
})
