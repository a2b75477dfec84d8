// Builds runc's config.json (OCI runtime specification 1.0) from the image's configuration and a service.
import { existsSync } from 'node:fs'
import type { ImageConfig, Target } from './image-store.ts'

/** A service of a compose file. */
export interface Service {
  readonly target?: Target
  /** A name or a number, optionally with a group's number: `kong`, `12345:54321`. */
  readonly user?: string
  readonly environment?: Readonly<Record<string, string>>
  readonly entrypoint?: readonly string[]
  readonly command?: readonly string[]
  readonly readOnly?: boolean
  readonly tmpfs?: readonly string[]
  /** File contents by path. Each file is mounted by itself, read-only. */
  readonly files?: Readonly<Record<string, string>>
  /** Folders of `Engine.volume` by path. */
  readonly volumes?: Readonly<Record<string, string>>
  readonly cpus?: number
}

export interface BindMount {
  readonly source: string
  readonly destination: string
  readonly writable: boolean
}

export interface Bundle {
  readonly image: ImageConfig
  readonly rootDir: string
  /** The text of the image's /etc/passwd. */
  readonly passwd: string
  readonly mounts: readonly BindMount[]
}

const systemMounts = [
  { destination: '/proc', type: 'proc' },
  { destination: '/dev', type: 'tmpfs', options: ['mode=755'] },
  { destination: '/dev/pts', type: 'devpts', options: ['newinstance', 'ptmxmode=0666'] },
  { destination: '/dev/shm', type: 'tmpfs', options: ['mode=1777', 'size=64m'] },
  { destination: '/sys', type: 'sysfs', options: ['ro'] },
  { destination: '/sys/fs/cgroup', type: 'cgroup', options: ['ro'] },
]

/** Of Docker's default capabilities, root needs these to run Postgres as another user. */
const rootCapabilities = ['CHOWN', 'DAC_OVERRIDE', 'FOWNER', 'KILL', 'SETGID', 'SETUID'].map(
  (name) => `CAP_${name}`,
)

/**
 * With version 2 of control groups, a container sees its own group only in a namespace, so Docker gives it
 * one.
 */
const hasGroupsV2 = existsSync('/sys/fs/cgroup/cgroup.controllers')
const namespaces = ['pid', 'ipc', 'uts', 'mount', ...(hasGroupsV2 ? ['cgroup'] : [])]

const cpuPeriodUs = 100_000

export function runtimeSpec(service: Service, bundle: Bundle): object {
  const { readOnly = false, tmpfs = [], cpus } = service
  const mounts = [
    ...systemMounts,
    ...tmpfs.map((destination) => ({ destination, type: 'tmpfs', options: ['noexec'] })),
    ...bundle.mounts.map(({ writable, ...paths }) => ({
      ...paths,
      options: ['bind', writable ? 'rw' : 'ro'],
    })),
  ]
  return {
    ociVersion: '1.0.2',
    hostname: 'gateway',
    root: { path: bundle.rootDir, readonly: readOnly },
    process: processOf(service, bundle),
    mounts: mounts.map((mount) => ({ source: 'none', ...mount })),
    linux: {
      namespaces: namespaces.map((type) => ({ type })),
      resources: cpus === undefined ? {} : { cpu: { quota: cpus * cpuPeriodUs, period: cpuPeriodUs } },
    },
  }
}

function processOf(service: Service, { image, passwd }: Bundle): object {
  const { uid, gid, home } = accountOf(service.user ?? image.User, passwd)
  // Another entry point also drops the image's command.
  const { entrypoint = image.Entrypoint, command = service.entrypoint ? [] : image.Cmd } = service
  const variables = Object.entries(service.environment ?? {}).map(([name, value]) => `${name}=${value}`)
  const capabilities = uid === 0 ? rootCapabilities : []
  return {
    user: { uid, gid },
    args: [...entrypoint, ...command],
    // The last value of a variable counts.
    env: [`HOME=${home}`, ...image.Env, ...variables],
    cwd: image.WorkingDir || '/',
    noNewPrivileges: true,
    capabilities: { bounding: capabilities, effective: capabilities, permitted: capabilities },
  }
}

/** A number that /etc/passwd lacks gets the group 0 and the home `/`, as in Docker. */
function accountOf(user: string, passwd: string): { uid: number; gid: number; home: string } {
  const [nameOrId, group] = user.split(':')
  const entries = passwd.split('\n').map((line) => line.split(':'))
  const entry = entries.find(([name, , id]) => name === nameOrId || id === nameOrId)
  const [, , uid = nameOrId, gid = 0, , home = '/'] = entry ?? []
  if (!/^\d+$/.test(uid ?? '')) throw new Error(`the image has no user ${user}`)
  return { uid: Number(uid), gid: Number(group ?? gid), home }
}
