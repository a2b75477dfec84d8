// The test machine as a Kubernetes node, with containerd, the kubelet and kube-proxy. A tap device connects
// it to the sandbox, from where the addresses of its pods and of the Services are reachable.
import { join } from 'node:path'
import { certificate, certificateKey } from '../../../support/network/certificate.ts'
import { type ControlPlane, serviceRange } from '../control-plane.ts'
import { containerdRoot, importImages, pauseImage } from '../machine/containerd-store.ts'
import { writeDataDisk } from '../machine/data-disk.ts'
import { Guest } from '../machine/guest.ts'
import type { SystemDisk } from '../machine/system-disk.ts'
import { outerAddress, type Sandbox } from '../sandbox.ts'

/** The host must have these. They are copied to the guest. */
export const workerPrograms = ['kubelet', 'kube-proxy']

export const tap = 'tap0'

const address = '192.0.2.2'
const podRange = '203.0.113.0/24'

const containerdConfig = `
version = 2
root = "${containerdRoot}"
disabled_plugins = ${JSON.stringify(['aufs', 'btrfs', 'devmapper', 'zfs'].map((name) => `io.containerd.snapshotter.v1.${name}`))}
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${pauseImage}"
# Both would be expensive under emulation.
disable_apparmor = true
stats_collect_period = 3600
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/data/cni" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { SystemdCgroup = true }
`

const podNetwork = {
  cniVersion: '0.4.0',
  name: 'pods',
  plugins: [
    {
      type: 'bridge',
      isDefaultGateway: true,
      hairpinMode: true,
      ipam: { type: 'host-local', subnet: podRange },
    },
    // Linux acknowledges one TCP keepalive probe per 500 ms. On a busy host, that exceeds the 10 s after
    // which Node's clients give up with ETIMEDOUT, since they use the host's clock.
    { type: 'tuning', sysctl: { 'net.ipv4.tcp_invalid_ratelimit': '0' } },
  ],
}

const kubeletConfig = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  cgroupDriver: 'systemd',
  authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
  authorization: { mode: 'AlwaysAllow' },
  // The kubelet would take long to generate a key. The API server does not verify the certificate.
  tlsCertFile: '/data/kubelet.crt',
  tlsPrivateKeyFile: '/data/kubelet.key',
  clusterDNS: [outerAddress],
  clusterDomain: 'cluster.local',
  resolvConf: '',
  makeIPTablesUtilChains: false,
  // No registry could replace an image that the kubelet has deleted.
  imageGCHighThresholdPercent: 100,
  // By default, a changed Secret or ConfigMap takes a minute to arrive, which is several on the host's clock.
  syncFrequency: '10s',
}

const configureNetwork = `
  modprobe --all overlay br_netfilter
  echo 1 > /proc/sys/net/ipv4/ip_forward
  udevadm wait /sys/class/net/eth0
  ip link set eth0 up
  ip address add ${address}/24 dev eth0
  ip route add default via ${outerAddress}`

const startContainerd = `
  systemd-run --unit runtime --service-type notify --property Delegate=yes --property LimitNOFILE=1048576 \\
    containerd --config /data/containerd.toml`

const startKubelet = `
  systemd-run --unit kubelet /data/kubelet --kubeconfig /data/kubeconfig --config /data/kubelet.json \\
    --node-ip ${address} --root-dir /data/kubelet-state
  systemd-run --unit kube-proxy /data/kube-proxy --kubeconfig /data/kubeconfig --proxy-mode nftables \\
    --cluster-cidr ${podRange} --conntrack-max-per-core 0`

/**
 * Resolves once the machine has joined the cluster and is ready.
 * @param addImages  fills the data disk, as `addContainerdImages` does
 */
export async function bootWorker(
  sandbox: Sandbox,
  plane: ControlPlane,
  system: SystemDisk,
  addImages: (dir: string) => Promise<void>,
): Promise<Guest> {
  const files = {
    kubeconfig: await plane.kubeconfig(),
    'containerd.toml': containerdConfig,
    'cni/10-pods.conflist': JSON.stringify(podNetwork),
    'kubelet.json': JSON.stringify(kubeletConfig),
    'kubelet.crt': certificate,
    'kubelet.key': certificateKey,
  }
  const dataDisk = await writeDataDisk(sandbox, files, async (dir) => {
    await addImages(dir)
    for (const program of workerPrograms)
      await sandbox.run('machine', 'sh', '-c', 'cp "$(command -v "$0")" "$1"', program, join(dir, program))
  })
  await createTap(sandbox)
  const guest = await Guest.boot(sandbox, system, dataDisk, tap)
  await guest.run(configureNetwork + startContainerd)
  await importImages(guest)
  await guest.run(startKubelet)
  await plane.until(async () => (await plane.kubectl('get', 'nodes')).includes(' Ready '))
  return guest
}

async function createTap(sandbox: Sandbox): Promise<void> {
  const commands = [
    `tuntap add ${tap} mode tap`,
    `address add ${outerAddress}/24 dev ${tap}`,
    `link set ${tap} up`,
    ...[podRange, serviceRange].map((range) => `route add ${range} via ${address}`),
  ]
  for (const command of commands) await sandbox.run('containers', 'ip', ...command.split(' '))
}
