// The real control plane of Kubernetes in the network of a sandbox, where its default ports are free. It ends
// with the sandbox.
import { generateKeyPairSync } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { until } from '../../support/wait.ts'
import { type Manifest, writeJson } from './chart.ts'
import { outerAddress, type Sandbox } from './sandbox.ts'

export const controlPlanePrograms = ['etcd', 'kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm']

const controllers = [
  'deployment',
  'replicaset',
  'statefulset',
  'job',
  'serviceaccount',
  'endpointslice',
  'disruption',
]

/** The servers give up if a step of their start takes some seconds, which can happen on a busy machine. */
const startsMax = 5

export class ControlPlane {
  readonly #sandbox: Sandbox
  /** The last output of a server that has exited and will not be restarted. */
  #failure: string | undefined

  static async start(sandbox: Sandbox): Promise<ControlPlane> {
    const plane = new ControlPlane(sandbox)
    await plane.#writeCredentials()
    plane.#startEtcd()
    plane.#startApiServer()
    await plane.until(() => plane.kubectl('get', '--raw', '/readyz').then(Boolean, () => false))
    plane.#startControllers()
    return plane
  }

  private constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox
  }

  kubectl(...args: readonly string[]): Promise<string> {
    return this.#sandbox.run('containers', ...this.#isolated('kubectl'), ...args)
  }

  helm(...args: readonly string[]): Promise<string> {
    return this.#sandbox.run('containers', ...this.#isolated('helm'), ...args)
  }

  async list(kind: string, ...options: readonly string[]): Promise<Manifest[]> {
    return JSON.parse(await this.kubectl('get', kind, '--output=json', ...options)).items
  }

  async create(object: JsonObject): Promise<void> {
    await this.kubectl('create', '--validate=false', '--filename', await writeJson(this.#sandbox.dir, object))
  }

  /** Waits until `condition` holds. Rejects if a server has exited and will not be restarted. */
  async until(condition: () => Promise<boolean>): Promise<void> {
    const pause = () => {
      if (this.#failure) throw new Error(this.#failure)
      return systemClock.sleep(500)
    }
    await until(condition, { pause })
  }

  async #writeCredentials(): Promise<void> {
    const token = systemRandom.hex(16)
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const cluster = { server: 'https://127.0.0.1:6443', 'certificate-authority': 'certs/apiserver.crt' }
    const config = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    await writeFile(this.#path('accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }))
    await writeFile(this.#path('tokens.csv'), `${token},admin,1,system:masters\n`)
    await writeFile(this.#path('kubeconfig'), JSON.stringify(config))
  }

  #startEtcd(): void {
    this.#keepRunning('etcd', [`--data-dir=${this.#path('etcd')}`, '--unsafe-no-fsync'])
  }

  #startApiServer(): void {
    this.#keepRunning('kube-apiserver', [
      '--etcd-servers=http://127.0.0.1:2379',
      '--bind-address=127.0.0.1',
      `--advertise-address=${outerAddress}`,
      '--endpoint-reconciler-type=none',
      '--service-cluster-ip-range=198.51.100.0/24',
      `--cert-dir=${this.#path('certs')}`,
      `--token-auth-file=${this.#path('tokens.csv')}`,
      '--service-account-issuer=https://kubernetes.default.svc',
      `--service-account-key-file=${this.#path('accounts.key')}`,
      `--service-account-signing-key-file=${this.#path('accounts.key')}`,
    ])
  }

  #startControllers(): void {
    this.#keepRunning('kube-controller-manager', [
      `--kubeconfig=${this.#path('kubeconfig')}`,
      '--secure-port=0',
      '--leader-elect=false',
      `--controllers=${controllers}`,
    ])
  }

  #keepRunning(program: string, args: readonly string[], start = 1): void {
    const child = this.#sandbox.spawn('containers', ...this.#isolated(program), ...args)
    let output = ''
    child.stdout.resume()
    child.stderr.setEncoding('utf8').on('data', (text) => {
      output = (output + text).slice(-4000)
    })
    // A signal means that the sandbox has ended.
    child.once('close', (_code, signal) => {
      if (signal === null && start < startsMax) this.#keepRunning(program, args, start + 1)
      else this.#failure = `${program} has ended:\n${output}`
    })
  }

  /** The program sees no cluster, proxy or cache of the user. */
  #isolated(program: string): string[] {
    const variables = [`PATH=${process.env.PATH}`, `HOME=${this.#sandbox.dir}`]
    return ['env', '-i', ...variables, `KUBECONFIG=${this.#path('kubeconfig')}`, program]
  }

  #path(name: string): string {
    return join(this.#sandbox.dir, name)
  }
}
