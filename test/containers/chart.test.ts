// The values of the Helm chart, and real nodes that get the variables and files of its pods.
import { access, readFile, writeFile } from 'node:fs/promises'
import type { Server, Socket } from 'node:net'
import { join } from 'node:path'
import { expect } from 'chai'
import { parse } from 'yaml'
import type { JsonObject } from '../../src/base/json.ts'
import { writeSharedPair } from '../../src/cli/shared-pair.ts'
import { loadConfig } from '../../src/settings/config.ts'
import { testDatabase, testServer } from '../support/datastore/postgres.ts'
import {
  certificate,
  certificateKey,
  sitesCertificate,
  sitesCertificateKey,
} from '../support/network/certificate.ts'
import { programOf } from '../support/node/bundle.ts'
import { testKey } from '../support/node/keyring.ts'
import { checkOutRelease, lastRelease } from '../support/node/released-checkout.ts'
import { requireProgram } from '../support/programs/program.ts'
import { root, version } from '../support/sources.ts'
import { chart, type Manifest, RenderedPod, render } from './support/chart.ts'
import { ContainerNode } from './support/container-node.ts'
import { openPostgresSocket } from './support/postgres-socket.ts'
import { outerAddress, Sandbox } from './support/sandbox.ts'

const kongFile = `_format_version: "3.0"
routes:
  - name: hello
    paths: [/hello]
    plugins: [{name: request-termination, config: {status_code: 200, body: hello}}]
services:
  - name: own-proxy
    url: tcp://127.0.0.1:8000
    routes: [{name: stream, protocols: [tcp, tls], destinations: [{port: 9000}, {port: 9443}]}]
`

/** A busy machine can take longer for a statement than the defaults allow. */
const patientPostgres = { connect_timeout: '60s', query_timeout: '60s' }

const controlPlane = { role: 'control_plane', linkSecret: 'link' }
const dataPlane = {
  role: 'data_plane',
  linkSecret: 'link',
  settings: { cluster_control_plane: 'troop-link:8005' },
}

async function startSandbox(context: Mocha.Context): Promise<Sandbox> {
  requireProgram(context, 'helm')
  return Sandbox.start(context)
}

describe('the values of the Helm chart', () => {
  let sandbox: Sandbox

  before(async function () {
    sandbox = await startSandbox(this)
  })
  after(() => sandbox?.stop())

  const refusals: [claim: string, values: JsonObject, message: RegExp][] = [
    ['a misspelt key', { replicas: 2 }, /'replicas' not allowed/],
    ['a key at the wrong level', { service: { resources: {} } }, /'resources' not allowed/],
    ['a setting outside of settings', { postgres: { host: 'db' } }, /'postgres' not allowed/],
    [
      'a setting in the wrong group',
      { settings: { cluster: { drain_delay: '1s' } } },
      /'drain_delay' not allowed/,
    ],
    [
      'a password among the settings',
      { settings: { postgres: { password: 'x' } } },
      /'password' not allowed/,
    ],
    ['a listener that no port leads to', { settings: { proxy_listen: 80 } }, /'proxy_listen' not allowed/],
    [
      'a stream on a port of the node',
      { streams: [{ containerPort: 8100 }] },
      /container port 8100 is used twice/,
    ],
    [
      'a node port without such a Service',
      { service: { type: 'ClusterIP', httpNodePort: 30080 } },
      /node ports need/,
    ],
    ['a tag that YAML may have shortened', { image: { tag: 1.1 } }, /tag.*got number/],
    ['a port that does not exist', { service: { httpPort: 70000 } }, /httpPort.*maximum/],
    ['a Secret without its key', { secrets: { adminTokens: { name: 'a' } } }, /missing property 'key'/],
    ['several pods without a Postgres server', { replicaCount: 2 }, /need one Postgres server/],
    ['autoscaling without a Postgres server', { autoscaling: { enabled: true } }, /need one Postgres server/],
    ['two sources of kong.yml', { declarative: { text: 'a', existingSecret: 'b' } }, /several sources/],
    ['the PROXY protocol without trusted addresses', { proxyProtocol: true }, /settings.trusted_ips/],
    [
      'tokens for reading alone',
      { secrets: { adminReadTokens: { name: 'a', key: 'b' } } },
      /needs secrets.adminTokens/,
    ],
    ['a role without a certificate', { role: 'control_plane' }, /set linkSecret to the name of its Secret/],
    ['a certificate without a role', { linkSecret: 'link' }, /linkSecret needs the role/],
    [
      'a UDP port twice',
      { udpStreams: [{ containerPort: 53 }, { containerPort: 53 }] },
      /UDP container port 53/,
    ],
    ['streams on a control plane', { ...controlPlane, streams: [{ containerPort: 9000 }] }, /no traffic/],
    [
      'a data plane without a control plane',
      { ...dataPlane, settings: {} },
      /settings.cluster_control_plane/,
    ],
    ['a kong.yml on a data plane', { ...dataPlane, declarative: { text: 'a' } }, /from a control plane/],
    [
      'the password of Postgres on a data plane',
      { ...dataPlane, secrets: { postgresPassword: { name: 'a', key: 'b' } } },
      /remove secrets.postgresPassword/,
    ],
  ]
  for (const [claim, values, message] of refusals) {
    it(`reject ${claim}`, async () => {
      expect(await render(sandbox.dir, { replicaCount: 1, ...values }).catch(String)).to.match(message)
    })
  }

  it('are accepted for each example in the manual', async () => {
    const page = await readFile(join(root, 'docs/reference/kubernetes.md'), 'utf8')
    const examples = [...page.matchAll(/```yaml\n(.*?)```/gs)].map(([, text = '']) => parse(text))
    expect(examples).to.not.be.empty
    for (const values of examples) await render(sandbox.dir, { replicaCount: 1, ...values })
  })

  it('give a pod the address ranges of the zones, and the zone of its label if it has one', async () => {
    const page = await readFile(join(root, 'docs/reference/kubernetes.md'), 'utf8')
    const values = parse(/### Zones.*?```yaml\n(.*?)```/s.exec(page)?.[1] ?? '')
    const comment = /# - name: TROOP_ZONE\n.*/.exec(await readFile(join(chart, 'values.yaml'), 'utf8'))?.[0]
    expect(parse(comment?.replace(/ *# /g, '') ?? '')).to.deep.equal(values.env)

    const pod = new RenderedPod(await render(sandbox.dir, { replicaCount: 1, ...values }), '10.2.0.7')
    for (const label of ['eu-west-1a', undefined]) {
      const { config } = await loadConfig({ env: { ...pod.container({}, label).env, HOME: sandbox.dir } })
      expect(config.zone).to.equal(label)
      expect(config.zones).to.deep.equal({ 'eu-west-1a': ['10.1.0.0/16'], 'eu-west-1b': ['10.2.0.0/16'] })
    }
  })

  it('shorten cluster.ttl_on_failure, but not in hybrid mode', async () => {
    const variablesOf = async (values: JsonObject) =>
      JSON.stringify(await render(sandbox.dir, { replicaCount: 1, ...values }))
    expect(await variablesOf({})).to.include('TROOP_CLUSTER_TTL_ON_FAILURE')
    for (const values of [controlPlane, dataPlane])
      expect(await variablesOf(values)).to.not.include('TROOP_CLUSTER_TTL_ON_FAILURE')
  })

  it('replace the handler of a probe, and keep its other defaults', async () => {
    const objects = await render(sandbox.dir, {
      replicaCount: 1,
      readinessProbe: { exec: { command: ['kong', 'health'] } },
      livenessProbe: { tcpSocket: { port: 'status' } },
      startupProbe: { periodSeconds: 1 },
    })
    const [container] = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec.containers
    const times = ['periodSeconds', 'timeoutSeconds', 'failureThreshold']
    expect(container.readinessProbe).to.have.keys('exec', ...times)
    expect(container.livenessProbe).to.have.keys('tcpSocket', ...times)
    expect(container.startupProbe).to.have.keys('httpGet', ...times)
  })

  it('let a ServiceMonitor select the status port and no other', async () => {
    const objects = await render(sandbox.dir, { replicaCount: 1, serviceMonitor: { enabled: true } })
    const { selector, endpoints } = objects.find(({ kind }) => kind === 'ServiceMonitor').spec
    const selected = objects.filter(({ metadata }) =>
      Object.entries(selector.matchLabels).every(([name, value]) => metadata.labels[name] === value),
    )
    expect(selected.map(({ metadata }) => metadata.name)).to.deep.equal(['troop-status'])
    expect(selected[0].spec.ports[0].name).to.equal(endpoints[0].port)
  })

  it('let only the Admin API reach unready pods, by default only without a kong.yml', async () => {
    const secrets = { adminTokens: { name: 'a', key: 'b' } }
    const reaching = async (values: JsonObject) =>
      (await render(sandbox.dir, { replicaCount: 1, secrets, ...values }))
        .filter(({ spec }) => spec?.publishNotReadyAddresses)
        .map(({ metadata }) => metadata.name)
    expect(await reaching({})).to.deep.equal(['troop-admin'])
    expect(await reaching({ adminService: { readyOnly: true } })).to.deep.equal([])
    for (const source of ['text', 'existingConfigMap', 'existingSecret'])
      expect(await reaching({ declarative: { [source]: 'a' } }), source).to.deep.equal([])
    expect(await reaching({ declarative: { text: 'a' }, adminService: { readyOnly: false } })).to.deep.equal([
      'troop-admin',
    ])
  })

  it('let unready pods be evicted, in the Kubernetes versions that have such a policy', async () => {
    const policyIn = async (version: string, podDisruptionBudget: JsonObject = {}) =>
      (await render(sandbox.dir, { replicaCount: 1, podDisruptionBudget }, '--kube-version', version)).find(
        ({ kind }) => kind === 'PodDisruptionBudget',
      ).spec.unhealthyPodEvictionPolicy
    expect(await policyIn('1.26.15')).to.equal(undefined)
    expect(await policyIn('1.27.0-eks-1')).to.equal('AlwaysAllow')
    expect(await policyIn('1.34.0', { unhealthyPodEvictionPolicy: null })).to.equal('AlwaysAllow')
    expect(await policyIn('1.34.0', { unhealthyPodEvictionPolicy: 'IfHealthyBudget' })).to.equal(
      'IfHealthyBudget',
    )
  })

  it('let the Cluster Autoscaler discard each emptyDir, unless the pod may be the only one', async () => {
    const name = 'cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes'
    const podOf = async (values: JsonObject) =>
      (await render(sandbox.dir, { ...dataPlane, ...values })).find(({ spec }) => spec?.template).spec
        .template
    for (const enabled of [false, true]) {
      const { metadata, spec } = await podOf({ persistence: { enabled }, podAnnotations: { a: 'b' } })
      const local = spec.volumes
        .filter(({ emptyDir }: Manifest) => emptyDir)
        .map(({ name }: Manifest) => name)
      expect(metadata.annotations).to.deep.equal({ a: 'b', [name]: local.join() })
    }
    expect((await podOf({ podAnnotations: { [name]: '' } })).metadata.annotations).to.deep.equal({
      [name]: '',
    })
    for (const values of [{ replicaCount: 1 }, { autoscaling: { enabled: true, minReplicas: 1 } }])
      expect((await podOf(values)).metadata).to.not.have.property('annotations')
  })

  it('give each role only its own Services and ports', async () => {
    const openIn = async (values: JsonObject) => {
      const objects = await render(sandbox.dir, values)
      const { ports } = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec.containers[0]
      const services = objects.filter(({ kind }) => kind === 'Service').map(({ metadata }) => metadata.name)
      return [...services, ...ports.map(({ name }: Manifest) => name)].join(' ')
    }
    expect(await openIn({ ...controlPlane, replicaCount: 1 })).to.equal(
      'troop-link troop-status link admin status cluster',
    )
    expect(await openIn(dataPlane)).to.equal('troop-proxy troop-status http https status')
  })

  it("take the CA for control plane links from the links' Secret", async () => {
    const objects = await render(sandbox.dir, {
      ...controlPlane,
      replicaCount: 1,
      settings: { cluster_mtls: 'pki' },
    })
    const { env, files } = new RenderedPod(objects, outerAddress).container({
      link: { 'ca.crt': 'authority' },
    })
    expect(files[env.TROOP_CLUSTER_CA_CERT as string]).to.equal('authority')
  })

  it('are applied to the image, the node ports, the sidecars and the disruption budget', async () => {
    const digest = `sha256:${'a'.repeat(64)}`
    const objects = await render(sandbox.dir, {
      replicaCount: 1,
      image: { tag: 20261227, digest },
      service: { httpsNodePort: 30443 },
      streams: [{ containerPort: 5432, nodePort: 30432 }],
      initContainers: [{ name: 'init' }],
      sidecarContainers: [{ name: 'side' }],
      hostNetwork: true,
      podDisruptionBudget: { minAvailable: 0 },
    })
    const specOf = (kind: string) => objects.find((object) => object.kind === kind).spec
    expect(specOf('Deployment').template.spec).to.deep.nested.include({
      'containers[0].image': `troop:20261227@${digest}`,
      initContainers: [{ name: 'side', restartPolicy: 'Always' }, { name: 'init' }],
      dnsPolicy: 'ClusterFirstWithHostNet',
    })
    expect(specOf('Service')).to.nested.include({ 'ports[1].nodePort': 30443, 'ports[2].nodePort': 30432 })
    expect(specOf('PodDisruptionBudget')).to.have.keys(
      'minAvailable',
      'unhealthyPodEvictionPolicy',
      'selector',
    )
  })

  for (const [field, code, output] of [
    ['url', 0, /is valid/],
    ['ulr', 1, /ulr: unknown field/],
  ] as const) {
    it(`produce a configuration check that exits with ${code} for a service with ${field}`, async () => {
      const text = `_format_version: "3.0"\nservices:\n- name: a\n  ${field}: $ORDERS\n`
      const objects = await render(sandbox.dir, {
        declarative: { text, check: true },
        settings: { apply_env: true },
        secrets: { postgresUrl: { name: 'troop', key: 'url' } },
        env: [{ name: 'ORDERS', value: 'http://orders.test' }],
      })
      const check = await ContainerNode.launch(
        sandbox,
        new RenderedPod(objects, outerAddress, 'Job').container({}),
      )
      await check.printed(output)
      expect(await check.exitCode()).to.equal(code)
    })
  }

  it("give the configuration check the keys and the files that Kong's variables need", async () => {
    const objects = await render(sandbox.dir, {
      replicaCount: 1,
      declarative: { text: kongFile, check: true },
      settings: { kong_env: true, vault_fs_prefix: '/etc/troop/vault' },
      secrets: { keyringKeys: { name: 'troop', key: 'keyring' } },
      env: [
        { name: 'KONG_KEYRING_ENABLED', value: 'on' },
        { name: 'KONG_PG_HOST', value: '127.0.0.1' },
        { name: 'KONG_PG_PASSWORD', value: '{vault://fs/password}' },
      ],
      extraVolumes: [{ name: 'vault', secret: { secretName: 'vault' } }],
      extraVolumeMounts: [{ name: 'vault', mountPath: '/etc/troop/vault' }],
    })
    const secrets = { troop: { keyring: testKey('chart').text }, vault: { password: 'sesame' } }
    const job = new RenderedPod(objects, outerAddress, 'Job')
    const check = await ContainerNode.launch(sandbox, job.container(secrets))
    await check.printed(/is valid/)
    expect(await check.exitCode()).to.equal(0)
  })

  it('default to the image of this version', async () => {
    expect(parse(await readFile(join(chart, 'Chart.yaml'), 'utf8'))).to.include({
      version,
      appVersion: version,
    })
  })
})

describe('the stop deadline of the Helm chart', () => {
  let sandbox: Sandbox

  before(async function () {
    sandbox = await startSandbox(this)
  })
  after(() => sandbox?.stop())

  const hook = (...command: string[]) => ({ lifecycle: { preStop: { exec: { command } } } })
  const digest = `sha256:${'a'.repeat(64)}`
  const cases: [values: JsonObject, timeout: string | undefined][] = [
    [{}, '70s'],
    [dataPlane, '70s'],
    [{ terminationGracePeriodSeconds: 2_000_005 }, '2000000s'],
    // A year. A node rejects a duration of 596 hours or more.
    [{ terminationGracePeriodSeconds: 31_536_000 }, '2000000s'],
    [{ terminationGracePeriodSeconds: 6 }, '1s'],
    [{ terminationGracePeriodSeconds: 5 }, undefined],
    [{ terminationGracePeriodSeconds: 0 }, undefined],
    [{ lifecycle: null }, '70s'],
    [{ lifecycle: { preStop: { sleep: { seconds: 10 } } } }, '60s'],
    [{ lifecycle: { preStop: { sleep: { seconds: 70 } } } }, undefined],
    [{ lifecycle: { preStop: { httpGet: { port: 80 } }, postStart: { sleep: { seconds: 9 } } } }, '70s'],
    [hook('/bin/sleep', '15'), '55s'],
    [hook('sleep', '1m'), '10s'],
    [hook('sh', '-c', 'sleep 2.5s && troop quit'), '67s'],
    [hook('kong', 'quit', '--wait=15'), '55s'],
    [hook('kong', 'quit', '-t', '30', '-w', '15'), '55s'],
    [hook('sh', '-c', 'sleep 5; /usr/local/bin/kong quit --wait 15'), '50s'],
    [hook('sh', '-c', 'kong quit; nc -w 3 localhost 80'), '70s'],
    [{ image: { tag: 'stable', digest } }, '70s'],
  ]
  for (const [values, timeout] of cases) {
    it(`is ${timeout ?? 'not set'} with ${JSON.stringify(values).replace(digest, '…')}`, async () => {
      const objects = await render(sandbox.dir, { replicaCount: 1, ...values })
      const { env } = objects.find(({ kind }) => kind === 'Deployment').spec.template.spec.containers[0]
      expect(env.filter(({ name }: Manifest) => name === 'POD_STOP_TIMEOUT')).to.deep.equal(
        timeout ? [{ name: 'POD_STOP_TIMEOUT', value: timeout }] : [],
      )
    })
  }

  it('reaches neither the configuration check nor the other containers', async () => {
    const objects = await render(sandbox.dir, {
      replicaCount: 1,
      declarative: { text: kongFile, check: true },
      initContainers: [{ name: 'init' }],
      sidecarContainers: [{ name: 'side' }],
    })
    expect(JSON.stringify(objects).match(/POD_STOP_TIMEOUT/g)).to.have.length(1)
  })

  it('does not keep an image of the last release from starting', async function () {
    await using resources = new AsyncDisposableStack()
    const { dir } = resources.adopt(await checkOutRelease(this, lastRelease.commit), (made) => made.remove())
    const pod = new RenderedPod(await render(sandbox.dir, { replicaCount: 1 }), outerAddress)
    const args = ['sh', '-c', `exec '${process.execPath}' '${programOf(dir)}' check`]
    const check = await ContainerNode.launch(sandbox, { ...pod.container({}), args })
    expect(await check.exitCode()).to.equal(0)
  })
})

describe('the default configuration check of a chart that is rendered without a cluster', () => {
  let sandbox: Sandbox

  before(async function () {
    sandbox = await startSandbox(this)
  })
  after(() => sandbox?.stop())

  const renderWith = (values: JsonObject, ...flags: string[]) =>
    render(sandbox.dir, { replicaCount: 1, declarative: { text: kongFile }, ...values }, ...flags)
  const jobWith = async (values: JsonObject, ...flags: string[]) =>
    (await renderWith(values, ...flags)).find(({ kind }) => kind === 'Job')

  it('rejects an invalid file', async () => {
    const objects = await renderWith(
      { declarative: { text: kongFile.replace('url:', 'ulr:') } },
      '--is-upgrade',
    )
    const check = await ContainerNode.launch(
      sandbox,
      new RenderedPod(objects, outerAddress, 'Job').container({}),
    )
    await check.printed(/ulr: unknown field/)
    expect(await check.exitCode()).to.equal(1)
  })

  it('passes before a first sync, when only hooks exist', async () => {
    const objects = await renderWith({
      secrets: { postgresUrl: { name: 'troop', key: 'url' }, keyringKeys: { name: 'troop', key: 'keyring' } },
      tlsSecret: 'certificate',
      extraVolumes: [{ name: 'claim', persistentVolumeClaim: { claimName: 'claim' } }],
    })
    const hooks = objects.filter(({ metadata }) => metadata.annotations?.['helm.sh/hook'])
    const { spec } = hooks.find(({ kind }) => kind === 'Job').spec.template
    expect(spec).to.not.have.property('serviceAccountName')
    expect(spec.volumes.filter(({ emptyDir }: Manifest) => !emptyDir)).to.deep.equal([
      { name: 'gateway', configMap: { name: 'troop-check' } },
    ])
    const check = await ContainerNode.launch(
      sandbox,
      new RenderedPod(hooks, outerAddress, 'Job').container({}),
    )
    expect(await check.exitCode()).to.equal(0)
  })

  for (const values of [
    { imagePullSecrets: [{ name: 'registry' }] },
    { priorityClassName: 'edge' },
    { serviceAccount: { create: false, name: 'gateway' } },
  ] as JsonObject[]) {
    it(`needs check: true with ${Object.keys(values)}, which a first sync may have to create`, async () => {
      expect(await jobWith(values)).to.equal(undefined)
      const job = await jobWith({ ...values, declarative: { text: kongFile, check: true } })
      expect(job.metadata.name).to.equal('troop-check')
    })
  }

  it('has a valid name that is the same for the same values', async () => {
    const values = { fullnameOverride: 'a'.repeat(63) }
    const { name } = (await jobWith(values)).metadata
    expect(name).to.have.length.at.most(63)
    expect((await jobWith(values)).metadata.name).to.equal(name)
  })
})

describe('a node in a pod with a Postgres server', () => {
  let sandbox: Sandbox
  let socket: Server
  let pod: RenderedPod
  let node: ContainerNode
  let statusesWithoutPostgres: Record<string, number>

  before(async function () {
    sandbox = await startSandbox(this)
    const server = await testDatabase()
    const { user, database, password } = server
    const key = (name: string) => ({ name: 'troop', key: name })
    const values = {
      settings: {
        postgres: { host: sandbox.dir, user, database, ...patientPostgres },
        cluster: { 'auto-join': false },
        log: { keep_events: 2_000_000 },
        vault_fs_prefix: '/etc/troop/vault',
        trusted_ips: ['10.0.0.0/8', '172.16.0.0/12'],
      },
      secrets: {
        postgresPassword: key('password'),
        adminTokens: key('writers'),
        adminReadTokens: key('readers'),
        clusterKeys: key('keys'),
        keyringKeys: key('keyring'),
      },
      declarative: { text: kongFile },
      extraVolumes: [{ name: 'vault', secret: { secretName: 'vault' } }],
      extraVolumeMounts: [{ name: 'vault', mountPath: '/etc/troop/vault', readOnly: true }],
      tlsSecret: 'certificate',
      streams: [{ containerPort: 9000 }, { containerPort: 9443, servicePort: 8883, tls: true }],
      udpStreams: [{ containerPort: 9000, servicePort: 53 }],
    }
    const secrets = {
      troop: {
        password,
        writers: 'deploy:writes',
        readers: 'oncall:reads',
        keys: btoa('sixteen bytes...'),
        keyring: testKey('chart').text,
      },
      vault: { crt: sitesCertificate, key: sitesCertificateKey },
      certificate: { 'tls.crt': certificate, 'tls.key': certificateKey },
    }
    pod = new RenderedPod(await render(sandbox.dir, values), outerAddress)
    node = await ContainerNode.launch(sandbox, pod.container(secrets))
    await node.answers(pod.probeUrl('startupProbe'), 200)
    statusesWithoutPostgres = {
      liveness: (await node.ask(pod.probeUrl('livenessProbe'))).status,
      readiness: (await node.ask(pod.probeUrl('readinessProbe'))).status,
    }
    socket = await openPostgresSocket(sandbox.dir, server)
    await node.answers(pod.probeUrl('readinessProbe'), 200)
  })
  after(async () => {
    socket?.close()
    await sandbox?.stop()
  })

  const callAdmin = (path: string, token: string, ...options: string[]) =>
    node.ask(`http://${pod.behind('troop-admin', 8001)}${path}`, '--oauth2-bearer', token, ...options)

  it('is alive but not ready while it waits for Postgres', () => {
    expect(statusesWithoutPostgres).to.deep.equal({ liveness: 200, readiness: 503 })
  })

  it('serves kong.yml behind the Service, and logs the request', async () => {
    const reply = await node.ask(`http://${pod.behind('troop-proxy', 80)}/hello`)
    expect(reply).to.deep.equal({ status: 200, body: 'hello' })
    await node.printed(/"GET \/hello HTTP\/1.1" 200/)
  })

  it('serves HTTPS with the certificate of the Secret', async () => {
    const trust = ['--cacert', node.place('/etc/troop/tls/tls.crt')]
    const route = ['--connect-to', `::${pod.behind('troop-proxy', 443)}`]
    expect((await node.ask('https://localhost/hello', ...trust, ...route)).body).to.equal('hello')
  })

  it('proxies TCP and TLS connections on the stream ports', async () => {
    expect((await node.ask(`http://${pod.behind('troop-proxy', 9000)}/hello`)).body).to.equal('hello')
    expect((await node.ask(`https://${pod.behind('troop-proxy', 8883)}/hello`, '--insecure')).body).to.equal(
      'hello',
    )
  })

  it('opens a UDP port with the number of a TCP port, behind a Service of its own', async () => {
    expect(pod.behind('troop-udp', 53)).to.equal(pod.behind('troop-proxy', 9000))
    const route = ['--data', 'protocols[]=udp&destinations[1].port=9000']
    expect((await callAdmin('/routes', 'writes', ...route)).status).to.equal(201)
    const { body } = await callAdmin('/explain', 'reads', '--data', 'url=udp://gateway.test:9000')
    expect(JSON.parse(body).message).to.equal('the route has no service that takes udp')
  })

  it('gives each token the permissions of its Secret', async () => {
    const write = ['--data', 'username=ann']
    expect((await callAdmin('/consumers', 'unknown')).status).to.equal(401)
    expect((await callAdmin('/consumers', 'reads')).status).to.equal(200)
    expect((await callAdmin('/consumers', 'reads', ...write)).status).to.equal(403)
    expect((await callAdmin('/consumers', 'writes', ...write)).status).to.equal(201)
  })

  it('serves a certificate from an extra volume, through the fs vault', async () => {
    const form = 'cert={vault://fs/crt}&key={vault://fs/key}&snis[]=shop.example'
    expect((await callAdmin('/certificates', 'writes', '--data', form)).status).to.equal(201)
    const trust = ['--cacert', node.place('/etc/troop/vault/crt')]
    const route = ['--connect-to', `::${pod.behind('troop-proxy', 443)}`]
    expect((await node.ask('https://shop.example/hello', ...trust, ...route)).body).to.equal('hello')
  })

  it('encrypts a new datastore with the key of the Secret', async () => {
    expect(JSON.parse((await callAdmin('/keyring', 'reads')).body).active).to.equal(testKey('chart').id)
  })

  it("uses the settings from the Helm values, and advertises the pod's address", async () => {
    const { configuration } = JSON.parse((await callAdmin('/', 'writes')).body)
    expect(configuration).to.deep.nested.include({
      workers: 2,
      trusted_ips: ['10.0.0.0/8', '172.16.0.0/12'],
      'log.keep_events': 2_000_000,
      'proxy.drain_delay': '5s',
      stop_timeout: '70s',
      'cluster.auto-join': false,
      'cluster.ttl_on_failure': 60,
      'cluster.advertise': `${outerAddress}:7946`,
    })
  })

  it('serves metrics under the name of the Service, without a token', async () => {
    const url = `http://${pod.behind('troop-status', 8100)}/metrics`
    expect((await node.ask(url, '--header', 'Host: troop-status:8100')).body).to.include(
      'troop_datastore_reachable',
    )
  })

  it('keeps its name on the writable volume', async () => {
    await access(node.place('/var/lib/troop/node-name'))
  })
})

describe('a node in a single pod with IPv6 and the PROXY protocol', () => {
  const address = '2001:db8::1'
  let sandbox: Sandbox
  let pod: RenderedPod
  let node: ContainerNode

  before(async function () {
    sandbox = await startSandbox(this)
    await sandbox.run('containers', 'ip', 'address', 'add', address, 'dev', 'lo', 'nodad')
    const values = {
      replicaCount: 1,
      ipFamily: 'IPv6',
      proxyProtocol: true,
      settings: { workers: 1, trusted_ips: [address], postgres: patientPostgres },
      declarative: { existingSecret: 'gateway' },
    }
    pod = new RenderedPod(await render(sandbox.dir, values), address)
    node = await ContainerNode.launch(sandbox, pod.container({ gateway: { 'kong.yml': kongFile } }))
    await node.answers(pod.probeUrl('readinessProbe'), 200)
  })
  after(() => sandbox?.stop())

  it('serves kong.yml from the embedded Postgres on the writable volume', async () => {
    const reply = await node.ask(`http://${pod.behind('troop-proxy', 80)}/hello`, '--haproxy-protocol')
    expect(reply).to.deep.equal({ status: 200, body: 'hello' })
    await access(node.place('/var/lib/troop/postgres/data'))
  })

  it('keeps an Admin API without tokens inside the pod', async () => {
    expect((await node.ask('http://127.0.0.1:8001/routes/hello')).status).to.equal(200)
    for (const host of [outerAddress, `[${address}]`]) {
      expect((await node.ask(`http://${host}:8001/routes/hello`)).status).to.equal(0)
    }
  })
})

describe('a node in a pod with persistence', () => {
  const [serviceAddress, nextAddress] = ['198.51.100.7', '192.0.2.2']
  let sandbox: Sandbox
  let socket: Server

  before(async function () {
    sandbox = await startSandbox(this)
    for (const address of [serviceAddress, nextAddress])
      await sandbox.run('containers', 'ip', 'address', 'add', address, 'dev', 'lo')
    // The sandbox has its own mounts, so only its processes see this file.
    const hosts = join(sandbox.dir, 'hosts')
    await writeFile(hosts, `${serviceAddress} troop-node-0.default.svc\n`)
    await sandbox.run('containers', 'mount', '--bind', hosts, '/etc/hosts')
  })
  after(async () => {
    socket?.close()
    await sandbox?.stop()
  })

  it('starts in a new pod with another address while Postgres is unreachable', async () => {
    const server = await testDatabase()
    const { user, database, password } = server
    const objects = await render(sandbox.dir, {
      persistence: { enabled: true },
      settings: {
        workers: 1,
        proxy: { drain_delay: '0s' },
        postgres: { host: sandbox.dir, user, database, ...patientPostgres },
      },
      secrets: { postgresPassword: { name: 'troop', key: 'password' } },
      declarative: { text: kongFile },
    })
    const connections: Socket[] = []
    socket = await openPostgresSocket(sandbox.dir, server)
    socket.on('connection', (connection) => connections.push(connection))
    const pod = new RenderedPod(objects, outerAddress, 'StatefulSet')
    const former = await ContainerNode.launch(sandbox, pod.container({ troop: { password } }))
    await former.answers(pod.probeUrl('readinessProbe'), 200)
    await former.shows(
      `http://${pod.behind('troop-status', 8100)}/metrics`,
      /troop_local_copy_state.*"complete"} 1/,
    )

    socket.close()
    for (const connection of connections) connection.destroy()
    await former.shows(`http://${pod.behind('troop-status', 8100)}/metrics`, /^troop_datastore_reachable 0/m)
    const pid = await readFile(former.place('/var/lib/troop/troop.pid'), 'utf8')
    await sandbox.run('containers', 'sh', '-c', `kill ${Number.parseInt(pid, 10)}`)
    await former.exitCode()

    const next = new RenderedPod(objects, nextAddress, 'StatefulSet')
    const node = await ContainerNode.launch(sandbox, next.container({ troop: { password } }), former)
    await node.answers(next.probeUrl('readinessProbe'), 200)
    expect((await node.ask(`http://${next.behind('troop-proxy', 80)}/hello`)).body).to.equal('hello')
    const { configuration } = JSON.parse((await node.ask('http://127.0.0.1:8001/')).body)
    expect(configuration.cluster).to.include({ advertise: `${serviceAddress}:7946`, ttl_on_failure: 3600 })
  })
})

describe('a control plane and a data plane in pods', () => {
  let sandbox: Sandbox
  let socket: Server

  before(async function () {
    sandbox = await startSandbox(this)
  })
  after(async () => {
    socket?.close()
    await sandbox?.stop()
  })

  it("serve the control plane's kong.yml behind the data plane's Service, with a keyring, also without Postgres", async () => {
    await using resources = new AsyncDisposableStack()
    const server = resources.adopt(await testServer(), (made) => made.remove())
    const { user, database, password } = await server.database()
    socket = await openPostgresSocket(sandbox.dir, { ...server, database })
    const [cert, key] = [join(sandbox.dir, 'crt'), join(sandbox.dir, 'key')]
    await writeSharedPair(cert, key)
    const secrets = {
      troop: { password, keyring: testKey('chart').text },
      link: { 'tls.crt': await readFile(cert, 'utf8'), 'tls.key': await readFile(key, 'utf8') },
    }
    const keyringKeys = { name: 'troop', key: 'keyring' }
    const control = new RenderedPod(
      await render(sandbox.dir, {
        ...controlPlane,
        settings: { postgres: { host: sandbox.dir, user, database, ...patientPostgres } },
        secrets: { keyringKeys, postgresPassword: { name: 'troop', key: 'password' } },
        declarative: { text: kongFile },
      }),
      outerAddress,
    )
    // All pods run in one network here, so each needs its own ports.
    const startDataPlane = async (statusPort: number, env: readonly JsonObject[] = []) => {
      const pod = new RenderedPod(
        await render(sandbox.dir, {
          ...dataPlane,
          settings: { workers: 1, cluster_control_plane: [control.behind('troop-link', 8005)] },
          secrets: { keyringKeys },
          env: [
            { name: 'TROOP_STATUS_LISTEN', value: `0.0.0.0:${statusPort}` },
            { name: 'TROOP_CLUSTER_LISTEN_RPC', value: '127.0.0.1:0' },
            ...env,
          ],
        }),
        outerAddress,
      )
      const node = await ContainerNode.launch(sandbox, pod.container(secrets))
      for (const probe of ['startupProbe', 'livenessProbe', 'readinessProbe'] as const)
        await node.answers(pod.probeUrl(probe).replace('8100', String(statusPort)), 200)
      return { node, proxy: pod.behind('troop-proxy', 80) }
    }
    const carrier = await ContainerNode.launch(sandbox, control.container(secrets))
    await carrier.answers(control.probeUrl('readinessProbe'), 200)
    const { node, proxy } = await startDataPlane(8101)
    expect((await node.ask(`http://${proxy}/hello`)).body).to.equal('hello')
    expect(await node.printed(/Started/)).not.to.include('has no effect')

    await server.stop()
    await carrier.shows(control.probeUrl('livenessProbe'), /"reachable":false/)
    // The link Service routes only to ready pods.
    expect((await carrier.ask(control.probeUrl('readinessProbe'))).status).to.equal(200)
    const { node: added } = await startDataPlane(8102, [
      { name: 'TROOP_PROXY_LISTEN', value: '0.0.0.0:8200' },
      { name: 'TROOP_PROXY_LISTEN_SSL', value: 'off' },
    ])
    expect((await added.ask(`http://${proxy.replace(':8000', ':8200')}/hello`)).body).to.equal('hello')
    expect(await added.printed(/Started/)).to.include('a copy from its sponsor')
  })
})
