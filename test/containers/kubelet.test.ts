// The Helm chart and the image under a real kubelet and kube-proxy, on the emulated test machine. README.md
// in this directory lists what differs from the manual.
import { rm, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import { WebSocket } from 'ws'
import { parse } from 'yaml'
import type { MemberList } from '../../src/reports/cluster-activity.ts'
import { blocksOf } from '../support/manual/code-blocks.ts'
import { lastRelease } from '../support/node/released-checkout.ts'
import { requirePostgres } from '../support/programs/debian-postgres.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { chart, type Manifest } from './support/chart.ts'
import { controlPlanePrograms } from './support/control-plane.ts'
import { openWebSockets, requestsDuring } from './support/kubernetes/clients.ts'
import {
  containerOf,
  isReady,
  KubernetesCluster,
  repository,
} from './support/kubernetes/kubernetes-cluster.ts'
import { gatewayFile, startOrdersService } from './support/kubernetes/orders-service.ts'
import { type Reply, SandboxSockets } from './support/kubernetes/sandbox-sockets.ts'
import { tap, workerPrograms } from './support/kubernetes/worker-machine.ts'
import { Sandbox } from './support/sandbox.ts'

const manual = blocksOf('docs/reference/kubernetes.md')

/** All pods share one emulated core. The default grace period would take minutes on the host's clock. */
const smallPods = {
  replicaCount: 2,
  resources: { requests: { cpu: '100m', memory: '256Mi' }, limits: { memory: '256Mi' } },
  terminationGracePeriodSeconds: 15,
}

describe('the Helm chart under a kubelet', function () {
  // Each wait gets a third of this. On a busy host, a rolling update takes several minutes.
  this.timeout(2_700_000)

  const cleanup = new AsyncDisposableStack()
  let sandbox: Sandbox
  let cluster: KubernetesCluster
  let sockets: SandboxSockets
  let token: string

  before(async function () {
    for (const program of ['qemu-system-x86_64', 'mke2fs', 'dnsmasq']) requireProgram(this, program)
    for (const program of [...controlPlanePrograms, ...workerPrograms, 'kube-scheduler'])
      requireProgram(this, program)
    const postgres = requirePostgres(this)
    sandbox = cleanup.adopt(await Sandbox.start(this), (started) => started.stop())
    // The guest's clock falls behind, so a certificate from after its boot would not yet be valid there.
    const genCert = [process.execPath, join(root, 'src/bin.ts'), 'hybrid', 'gen-cert']
    await sandbox.run('containers', 'env', '-i', `--chdir=${sandbox.dir}`, ...genCert)
    cluster = await KubernetesCluster.start(sandbox, { released: lastRelease.commit, postgres })
    sockets = new SandboxSockets(sandbox)
    cleanup.use(await startOrdersService(sockets))
    await shell(manual('create secret generic').replace(/^docker .*\n/gm, ''))
  })
  afterEach(async function () {
    if (this.currentTest?.isFailed()) console.log(await cluster.describe())
  })
  after(() => cleanup.disposeAsync())

  it('runs in a network without a route out', async () => {
    const ip = async (...words: string[]) =>
      JSON.parse(await sandbox.run('containers', 'ip', '--json', ...words))
    expect((await ip('link')).map(({ ifname }: Manifest) => ifname)).to.have.members(['lo', tap])
    expect(await ip('route', 'show', 'default')).to.deep.equal([])
    expect(await cluster.guest.run('ls -d /sys/class/net/*/device')).to.equal('/sys/class/net/eth0/device')
  })

  describe('regular pods', () => {
    before(() => startAfresh(chart))

    it("become ready with the manual's commands, and serve through their Services", async () => {
      await install()
      await serves(await proxyUrl('troop'))
      const adminIp = await cluster.clusterIp('troop-admin')
      await cluster.until(async () => (await statusOf(admin(adminIp, '/services/orders'))) === 200)
      expect((await admin(adminIp, '/services/orders', { headers: {} })).status).to.equal(403)
      await expectWriteReaches(2)
    })

    it('lose no request and leave no member behind in a restart with open WebSockets', async () => {
      await expectCleanRestart('troop')
      await expectWriteReaches(2)
    })

    it('pick up a changed Secret and a changed kong.yml without a restart', async () => {
      const [pods, oldToken] = [cluster.podsOf('troop'), token]
      token = 'the-second-token-of-the-pipeline'
      const patch = JSON.stringify({ stringData: { 'admin-tokens': `deploy:${token}` } })
      await cluster.plane.kubectl('patch', 'secret', 'troop', '--patch', patch)
      await upgrade(gatewayFile('/second'))
      for (const { status } of pods) {
        await serves(`http://${status.podIP}:8000/second`)
        await cluster.until(async () => (await admin(status.podIP, '/services')).status === 200)
        const headers = { authorization: `Bearer ${oldToken}` }
        expect((await admin(status.podIP, '/services', { headers })).status).to.equal(401)
      }
      expect(containerIds(cluster.podsOf('troop'))).to.have.members(containerIds(pods))
    })

    it('keep their kong.yml if the Job finds the new one invalid', async () => {
      const invalid = gatewayFile('/third').replace('"paths"', '"pahts"')
      expect(await upgrade(invalid).catch(String)).to.include('pre-upgrade hooks failed')
      expect(await shell('kubectl logs job/troop-check')).to.include('pahts')
      const [{ data }] = await cluster.plane.list('configmaps', '--field-selector=metadata.name=troop')
      expect(data).to.deep.equal({ 'kong.yml': gatewayFile('/second') })
      expect((await sockets.request(await proxyUrl('troop', '/second'))).status).to.equal(200)
    })

    it('keep their node name when their container is killed', async () => {
      const [pod] = cluster.podsOf('troop')
      const [name, rows] = [(await members(pod)).node, await cluster.database.nodes()]
      const id = containerOf(pod).containerID.replace('containerd://', '')
      await cluster.guest.run(`ctr --namespace k8s.io tasks kill --all --signal KILL ${id}`)
      await cluster.until(
        () => containerOf(cluster.latest(pod)).restartCount > 0 && isReady(cluster.latest(pod)),
      )
      expect(containerOf(cluster.latest(pod)).lastState.terminated).to.include({ exitCode: 137 })
      expect((await members(pod)).node).to.equal(name)
      expect(rows).to.deep.include(await cluster.database.nodes())
      await expectWriteReaches(2)
    })
  })

  describe('a control plane with a volume, and data planes', () => {
    before(async () => {
      const persistent = { replicaCount: 1, persistence: { enabled: true } }
      await startAfresh(chart, { ...parse(manual('role: control_plane')), ...persistent })
      await writeValues('edge.yaml', { image: { repository }, ...parse(manual('role: data_plane')) })
      await cluster.addVolume('first')
      await shell(manual('create secret tls').replace(/^troop .*\n/, ''))
    })

    it('serve the file of the control plane', async () => {
      await shell(manual('helm install').replace('deployment/', 'statefulset/'))
      await shell('helm install edge-troop docs/deploy/chart --values edge.yaml')
      await cluster.readyPods('edge-troop', 2)
      await serves(await proxyUrl('edge-troop'))
      await expectWriteReaches(3)
    })

    it('lose no request and leave no member behind in a restart of the data planes with open WebSockets', async () => {
      await expectCleanRestart('edge-troop')
      await expectWriteReaches(3)
    })

    it('replace the control plane from its copy while Postgres is down', async () => {
      const [old] = cluster.podsOf('troop')
      const { node: name } = await members(old)
      const self = async (pod: Manifest) => (await members(pod)).data.find((member) => member.name === name)
      await cluster.until(async () => (await self(old))?.copy === 'complete')
      await cluster.database.stop()
      const outcomes = await requestsDuring(sockets, await proxyUrl('edge-troop'), async () => {
        await shell('kubectl delete pod troop-0 --wait=false')
        const [pod] = await cluster.readyPods('troop', 1, [old])
        expect((await self(pod))?.resumed_at).to.be.a('number')
        await cluster.until(
          async () => (await members(pod)).data.filter(({ answers }) => answers).length === 3,
        )
      }).finally(() => cluster.database.start())
      expect(outcomes).to.have.keys('200')
      await cluster.until(async () => (await self(cluster.podsOf('troop')[0]))?.resumed_at === null)
      await expectWriteReaches(3)
    })
  })

  describe(`the chart and the image of ${lastRelease.version}`, () => {
    before(() => startAfresh(cluster.releasedChart))

    it('are upgraded with the same values, without a failed request or a member left behind', async () => {
      const old = await install()
      expect(await versions()).to.deep.equal([lastRelease.version, lastRelease.version])
      await serves(await proxyUrl('troop'))
      await useChart(chart)
      await expectCleanUpdate('troop', old, () => upgrade(gatewayFile('/orders')))
      const { appVersion } = parse(await cluster.plane.helm('show', 'chart', chart))
      expect(await versions()).to.deep.equal([appVersion, appVersion])
      await expectWriteReaches(2)
    })

    async function versions(): Promise<unknown[]> {
      const { data } = await members(cluster.podsOf('troop')[0])
      return data.filter(({ status }) => status !== 'left').map(({ version }) => version)
    }
  })

  /** Removes all releases and their data, and writes the files that the manual's commands read. */
  async function startAfresh(chartDir: string, values: object = {}): Promise<void> {
    await cluster.uninstall()
    await cluster.database.reset()
    await useChart(chartDir)
    await writeValues('values.yaml', { ...parse(manual('postgresPassword')), ...values })
    await writeFile(join(sandbox.dir, 'kong.yml'), gatewayFile('/orders'))
    const tokens = await shell(
      'kubectl get secret troop --output jsonpath={.data.admin-tokens} | base64 --decode',
    )
    token = tokens.replace('deploy:', '')
  }

  /** The manual's commands expect the chart in docs/deploy/chart. */
  async function useChart(chartDir: string): Promise<void> {
    await rm(join(sandbox.dir, 'docs'), { force: true })
    await symlink(join(chartDir, '../..'), join(sandbox.dir, 'docs'))
  }

  function writeValues(file: string, values: Manifest): Promise<void> {
    const settings = { ...values.settings, workers: 1 }
    return writeFile(join(sandbox.dir, file), JSON.stringify({ ...smallPods, ...values, settings }))
  }

  /** `kubectl rollout status` runs last, since it fails after ten minutes on the host's clock. */
  async function install(): Promise<Manifest[]> {
    const [helm = '', ...others] = manual('helm install').split('\n')
    await shell(helm)
    const pods = await cluster.readyPods('troop', 2)
    const status = 'kubectl get deployment troop --output jsonpath={.status.conditions[*].reason}'
    await cluster.until(async () => (await shell(status)).includes('NewReplicaSetAvailable'))
    await shell(others.join('\n'))
    return pods
  }

  /** Helm waits for the Job on the host's clock. */
  async function upgrade(file: string): Promise<void> {
    await writeFile(join(sandbox.dir, 'kong.yml'), file)
    await shell(`${manual('helm install').split('\n')[0]?.replace('install', 'upgrade')} --timeout 20m`)
  }

  /** No client closes its WebSocket, so each old pod must abort one before the kubelet kills it. */
  async function expectCleanRestart(release: string): Promise<void> {
    const old = await cluster.readyPods(release, 2)
    const opened = await openWebSockets(sockets, await proxyUrl(release), old.length)
    expect([...opened.keys()]).to.have.members(old.map(({ status }) => status.podIP))
    const closedWhile = old.map(async (pod) => {
      await new Promise((resolve) => opened.get(pod.status.podIP)?.once('close', resolve))
      return cluster.latest(pod).metadata.deletionTimestamp ? 'terminating' : 'running'
    })
    await expectCleanUpdate(release, old, () => shell(`kubectl rollout restart deployment/${release}`))
    await cluster.until(() => [...opened.values()].every(({ readyState }) => readyState === WebSocket.CLOSED))
    expect(await Promise.all(closedWhile)).to.deep.equal(['terminating', 'terminating'])
  }

  async function expectCleanUpdate(
    release: string,
    old: Manifest[],
    update: () => Promise<unknown>,
  ): Promise<void> {
    const isOld = (name: string) => old.some(({ metadata }) => name.startsWith(metadata.name))
    const names = Object.keys(await cluster.database.nodes()).filter(isOld)
    expect(names).to.have.length(old.length)
    const outcomes = await requestsDuring(sockets, await proxyUrl(release), async () => {
      await update()
      await cluster.readyPods(release, old.length, old)
    })
    const rows = await cluster.database.nodes()
    expect({
      outcomes: Object.keys(outcomes),
      // A node that the kubelet has killed has the code 137.
      exitCodes: old.map((pod) => containerOf(cluster.latest(pod)).state.terminated?.exitCode),
      rows: names.map((name) => rows[name]),
    }).to.deep.equal({ outcomes: ['200'], exitCodes: [0, 0], rows: ['left', 'left'] })
  }

  /** The Admin API's Service can briefly route to a pod that is gone, so this calls a pod. */
  async function expectWriteReaches(nodes: number): Promise<void> {
    const [{ status: pod }] = cluster.podsOf('troop')
    const body = JSON.stringify({ custom_id: String(await cluster.guest.uptimeMs()) })
    const { status, headers } = await admin(pod.podIP, '/consumers/probe', { method: 'PUT' }, body)
    expect([status, headers['x-troop-applied'], headers['x-troop-lagging']]).to.deep.equal([
      200,
      `${nodes}/${nodes}`,
      undefined,
    ])
  }

  async function members({ status }: Manifest): Promise<MemberList> {
    const { status: code, body } = await admin(status.podIP, '/cluster')
    expect(code, body).to.equal(200)
    return JSON.parse(body)
  }

  function admin(address: string, path: string, options: object = {}, body?: string): Promise<Reply> {
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    return sockets.request(`http://${address}:8001${path}`, { headers, ...options }, body)
  }

  async function proxyUrl(release: string, path = '/orders'): Promise<string> {
    return `http://${await cluster.clusterIp(`${release}-proxy`)}${path}`
  }

  /** kube-proxy takes a moment to route to a pod that has become ready. */
  function serves(url: string): Promise<void> {
    return cluster.until(async () => (await statusOf(sockets.request(url))) === 200)
  }

  function shell(script: string): Promise<string> {
    return cluster.plane.shell(script)
  }
})

function statusOf(reply: Promise<Reply>): Promise<number | string> {
  return reply.then(({ status }) => status, String)
}

function containerIds(pods: readonly Manifest[]): string[] {
  return pods.map((pod) => containerOf(pod).containerID)
}
