// The Helm chart against a real API server and its controllers, in a namespace that admits only restricted pods.
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../src/base/json.ts'
import { requireProgram } from '../support/program.ts'
import { chart, writeJson } from './support/chart.ts'
import { ControlPlane, controlPlanePrograms } from './support/control-plane.ts'
import { Kubelet } from './support/kubelet.ts'
import { Sandbox } from './support/sandbox.ts'

const key = (name: string) => ({ name: 'troop', key: name })

const production = {
  settings: { postgres: { host: 'db' } },
  secrets: { postgresPassword: key('password'), adminTokens: key('tokens') },
  declarative: { text: '_format_version: "3.0"\nconsumers: [{username: ann}]\n' },
  // No controller gives a load balancer an address here, and Helm would wait for one.
  service: { type: 'ClusterIP' },
}

const zones = { topologyKey: 'zone', labelSelector: { matchLabels: { team: 'edge' } } }

const everything = {
  image: { repository: 'registry.test/troop', tag: 'slim', pullPolicy: 'Always' },
  imagePullSecrets: [{ name: 'registry' }],
  settings: { trusted_ips: ['10.0.0.0/8'] },
  secrets: { postgresUrl: key('url'), adminTokens: key('tokens'), clusterKeys: key('keys') },
  declarative: { existingSecret: 'gateway' },
  tlsSecret: 'certificate',
  ipFamily: 'IPv6',
  proxyProtocol: true,
  service: {
    annotations: { a: 'b' },
    externalTrafficPolicy: 'Local',
    loadBalancerClass: 'example.com/balancer',
    loadBalancerSourceRanges: ['10.0.0.0/8'],
  },
  autoscaling: { enabled: true },
  podDisruptionBudget: { maxUnavailable: '25%' },
  updateStrategy: { type: 'Recreate' },
  serviceAccount: { name: 'gateway', annotations: { a: 'b' } },
  env: [{ name: 'DECK_HOST', value: 'orders' }],
  envFrom: [{ secretRef: { name: 'variables' } }],
  extraVolumes: [{ name: 'plugins', configMap: { name: 'plugins' } }],
  extraVolumeMounts: [{ name: 'plugins', mountPath: '/plugins' }],
  podAnnotations: { a: 'b' },
  podLabels: { team: 'edge' },
  nodeSelector: { pool: 'edge' },
  tolerations: [{ key: 'edge', operator: 'Exists' }],
  affinity: {
    podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [zones] },
  },
  topologySpreadConstraints: [{ ...zones, maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
  priorityClassName: 'edge',
  extraObjects: [{ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: '{{ .Release.Name }}-extra' } }],
}

describe('the Helm chart in a cluster', () => {
  let sandbox: Sandbox
  let plane: ControlPlane
  let kubelet: Kubelet

  before(async function () {
    for (const program of controlPlanePrograms) requireProgram(this, program)
    sandbox = await Sandbox.start(this)
    plane = await ControlPlane.start(sandbox)
    kubelet = await Kubelet.register(plane)
    const labels = ['enforce', 'warn'].map((mode) => `pod-security.kubernetes.io/${mode}=restricted`)
    await plane.until(async () =>
      (await plane.list('namespaces')).some(({ metadata }) => metadata.name === 'default'),
    )
    await plane.kubectl('label', 'namespace', 'default', ...labels)
  })
  after(() => sandbox?.stop())

  const podNames = async () => (await plane.list('pods')).map(({ metadata }) => metadata.name)

  /** Installs or upgrades a release, and waits until all pods are of its latest version. */
  async function deploy(release: string, values: JsonObject): Promise<void> {
    await plane.helm('upgrade', '--install', release, chart, '--values', await writeJson(sandbox.dir, values))
    await kubelet.during(plane.kubectl('rollout', 'status', `deployment/${release}`))
  }

  /** Has the API server check the manifests without storing them. `helm install --dry-run` checks less. */
  async function validate(values: JsonObject): Promise<string> {
    const path = join(sandbox.dir, 'manifests.yaml')
    const file = await writeJson(sandbox.dir, values)
    await writeFile(path, await plane.helm('template', 'trial', chart, '--values', file))
    return plane.kubectl('apply', '--dry-run=server', '--warnings-as-errors', '--filename', path)
  }

  /** Waits until a Service leads to exactly the present pods. */
  async function servedByAllPods(service: string): Promise<void> {
    const expected = (await podNames()).sort().join()
    await plane.until(async () => {
      const slices = await plane.list('endpointslices', `--selector=kubernetes.io/service-name=${service}`)
      const ready = slices
        .flatMap(({ endpoints }) => endpoints ?? [])
        .filter(({ conditions }) => conditions.ready)
      return (
        ready
          .map(({ targetRef }) => targetRef.name)
          .sort()
          .join() === expected
      )
    })
  }

  describe('once it is installed', () => {
    before(() => deploy('troop', production))

    it('has three pods behind each of its Services', async () => {
      expect(await podNames()).to.have.length(3)
      for (const service of ['proxy', 'admin', 'status']) await servedByAllPods(`troop-${service}`)
    })

    it('lets one pod be evicted at a time', async () => {
      await plane.until(async () => (await plane.list('poddisruptionbudgets'))[0].status.currentHealthy === 3)
      const [{ status }] = await plane.list('poddisruptionbudgets')
      expect(status.disruptionsAllowed).to.equal(1)
    })

    it('keeps its pods when kong.yml changes', async () => {
      const before = await podNames()
      const text = '_format_version: "3.0"\nconsumers: [{username: bob}]\n'
      await deploy('troop', { ...production, declarative: { text } })
      expect(await podNames()).to.have.members(before)
      const [{ data }] = await plane.list('configmaps', '--field-selector=metadata.name=troop')
      expect(data).to.deep.equal({ 'kong.yml': text })
    })

    it('replaces all pods when a setting changes', async () => {
      const before = await podNames()
      await deploy('troop', { ...production, settings: { ...production.settings, log_level: 'debug' } })
      const pods = await plane.list('pods')
      expect(pods).to.have.length(3)
      for (const { metadata, spec } of pods) {
        expect(before).to.not.include(metadata.name)
        expect(spec.containers[0].env).to.deep.include({ name: 'TROOP_LOG_LEVEL', value: 'debug' })
      }
      await servedByAllPods('troop-proxy')
    })
  })

  it('gives valid manifests with its optional values', async () => {
    expect(await validate(everything))
      .to.include('horizontalpodautoscaler.autoscaling/trial-troop created')
      .and.include('configmap/trial-extra created')
  })

  it('is refused by this namespace with a weaker security context', async () => {
    const weak = { ...production, securityContext: { allowPrivilegeEscalation: true } }
    expect(await validate(weak).catch(String)).to.include('would violate PodSecurity "restricted')
  })
})
