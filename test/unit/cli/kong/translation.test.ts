import { expect } from 'chai'
import { parseInvocation } from '../../../../src/cli/kong/invocation.ts'
import { type Translation, translate, variablesOf } from '../../../../src/cli/kong/translation.ts'

async function translated(line: string, { isDaemon = true, isRunning = false, canPrompt = false } = {}) {
  const surroundings = { isDaemon: async () => isDaemon, isRunning: async () => isRunning, canPrompt }
  return translate(parseInvocation(line.split(' ')), surroundings)
}

const wordsOf = ({ words }: Translation) => words.join(' ')

function rejectionOf(line: string): Promise<string> {
  return translated(line).then(
    () => 'not refused',
    ({ message }) => message,
  )
}

describe('the `kong` compatibility commands', () => {
  const equals = {
    'docker-start': 'start --foreground',
    'start -v -c /kong.conf --run-migrations --lock-timeout 5': 'start',
    'reload --vv': 'reload',
    'stop -p /kong': 'stop',
    'quit -t 2.5': 'quit --timeout 2500ms',
    'prepare -p /kong kong docker-start': 'check',
    'migrations bootstrap --v': 'migrations up --unattended',
    'migrations -c kong.conf finish -y': 'migrations up --unattended',
    'migrations list': 'migrations list --exit-code',
    'migrations status': 'migrations list --json',
    'migrations reset --yes': 'migrations reset --yes',
    'config -c kong.conf parse kong.yml': 'config validate -- kong.yml',
    'config db-import kong.yml': 'config db-import -- kong.yml',
    'config db_export': 'config db-export',
    'hybrid gen_cert': 'hybrid gen-cert --',
    'hybrid gen_cert a.crt a.key -d 30': 'hybrid gen-cert --days=30 -- a.crt a.key',
  }
  for (const [line, equal] of Object.entries(equals)) {
    it(`run troop ${equal} for ${line}`, async () => {
      expect(wordsOf(await translated(line))).to.equal(equal)
    })
  }

  it('stay in the foreground with nginx_daemon = off, unless they restart a running node', async () => {
    const isDaemon = false
    expect(wordsOf(await translated('start', { isDaemon }))).to.equal('start --foreground')
    expect(wordsOf(await translated('restart', { isDaemon }))).to.equal('start --foreground')
    expect(wordsOf(await translated('restart', { isDaemon, isRunning: true }))).to.equal('restart')
  })

  it("wait before a quit, as a pod's preStop hook requests", async () => {
    expect(await translated('quit --wait=15')).to.deep.equal({ words: ['quit'], delayMs: 15_000 })
    expect(await rejectionOf('quit -w soon')).to.include('expected a number of seconds')
  })

  it('do not reset the datastore for bootstrap --force', async () => {
    const translation = await translated('migrations bootstrap --force --yes')
    expect(wordsOf(translation)).to.equal('migrations up --unattended')
    expect(translation.warning).to.include('does not delete data')
  })

  it('reset the datastore only with their own yes flag, or after a prompt on a terminal', async () => {
    for (const rest of ['', ' -f', ' && kong migrations bootstrap -y'])
      expect(await rejectionOf(`migrations reset${rest}`)).to.include('nothing was reset')
    expect(wordsOf(await translated('migrations reset', { canPrompt: true }))).to.equal('migrations reset')
  })

  it('run only the first of several commands that no shell has split', async () => {
    const line = 'migrations up && kong migrations reset -y'
    expect(wordsOf(await translated(line))).to.equal('migrations up --unattended')
  })

  it('reject an nginx template, and commands and flags that have no equivalent', async () => {
    expect(await rejectionOf('docker-start --nginx-conf own.template')).to.include('may restrict access')
    expect(await rejectionOf('vault get')).to.equal('Troop has no equivalent of "kong vault"')
    expect(await rejectionOf('constructor')).to.include('no equivalent')
    expect(await rejectionOf('start --fast')).to.equal("Unknown option '--fast'")
    expect(await rejectionOf('config parse')).to.include('requires a file name')
  })

  it('pass kong.conf and the prefix on as variables', () => {
    expect(variablesOf(parseInvocation(['check', '/a/kong.conf', '-p', '/b']))).to.deep.equal({
      TROOP_KONG_ENV: 'true',
      TROOP_KONG_CONF: '/a/kong.conf',
      KONG_PREFIX: '/b',
    })
  })
})
