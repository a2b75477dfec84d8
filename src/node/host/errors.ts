// Errors of starting and stopping a node, and of its threads.

import { describeFileIssue, FileFault } from '../../admin/declarative/errors.ts'
import { codeOf, describeError, TroopError } from '../../base/errors.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { serversOf } from '../../plugins/api/plugin-server.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'

/** The working directory is invalid, full, or not accessible. */
export class WorkingDirUnusable extends TroopError {
  constructor(path: string, why: string, cause?: unknown) {
    const isFull = ['ENOSPC', 'EDQUOT'].includes(codeOf(cause) ?? '')
    super('working-dir-unusable', `working directory ${path} ${isFull ? 'has no space left' : why}`, {
      cause,
      hint: isFull
        ? "free up disk space or this user's quota, or set working_dir to a different directory"
        : 'set working_dir to a directory that this user can read, write and enter',
    })
  }
}

export class NodeRunning extends TroopError {
  constructor(pid: number, pidFile: string) {
    super('node-running', 'Troop is currently running', {
      hint: `process ${pid} holds ${pidFile}: stop it, or use a different working_dir`,
    })
  }
}

/**
 * A node in another container uses the working directory. Its process id and control port mean nothing in
 * this container.
 */
export class NodeElsewhere extends TroopError {
  constructor(workingDir: string, hostName: string) {
    super(
      'node-elsewhere',
      `a node is running in ${workingDir} in another container, with the host name ${hostName}`,
      {
        hint:
          'run the command in that container (docker exec), or stop that container first; a second ' +
          'node needs its own volume',
      },
    )
  }
}

/** Adds to the error of an unreachable datastore why the node cannot start from its copy either. */
export function withCopyBlocker(error: unknown, blocker: string | undefined): unknown {
  if (blocker === undefined) return error
  const message = `${describeError(error)}; the node cannot start from its local copy: ${blocker}`
  const hint = error instanceof TroopError ? error.hint : undefined
  return new TroopError('datastore-away', message, { hint })
}

/** The node accepts only some commands before it serves. */
export class NodeWaits extends TroopError {
  constructor(reason: string) {
    super('node-waits', `the node is not serving yet: ${reason}`)
  }
}

export interface TakenPort {
  /** Name of the setting with the address. */
  readonly setting: string
  readonly address: string
  /** Error code of the system. */
  readonly code: string
}

export class PortTaken extends TroopError {
  readonly ports: readonly TakenPort[]

  constructor(ports: readonly TakenPort[]) {
    const reports = ports.map(({ setting, address, code }) => {
      const [why, remedy] = bindFailures[code] ?? [`cannot be bound (${code})`, otherAddress]
      return { line: `${setting}: ${address} ${why}`, remedy }
    })
    super('port-taken', reports.map(({ line }) => line).join(', '), {
      hint: [...new Set(reports.map(({ remedy }) => remedy))].join('; '),
    })
    this.ports = ports
  }
}

const otherAddress = "use one of this machine's addresses"

/** Reason and remedy by error code. */
const bindFailures: Readonly<Record<string, readonly [string, string]>> = {
  EADDRINUSE: ['is in use by another program', 'stop that program, or use a free port'],
  EADDRNOTAVAIL: ['is not an address of this machine', otherAddress],
  EACCES: [
    'requires permission to bind ports below 1024',
    'grant it with AmbientCapabilities=CAP_NET_BIND_SERVICE in a systemd unit, or with the sysctl ' +
      'net.ipv4.ip_unprivileged_port_start',
  ],
}

export interface NamedFile {
  /** Name of the setting with the path or its directory. */
  readonly setting: string
  readonly path: string
  /** Default remedy. */
  readonly hint?: string
}

/** A certificate, key or list of authorities is invalid. */
export class CertificateUnusable extends TroopError {
  readonly file: NamedFile
  readonly why: string

  constructor(
    file: NamedFile,
    why: string,
    options: { readonly cause?: unknown; readonly hint?: string } = {},
  ) {
    super('certificate-unusable', `${file.setting}: ${file.path} ${why}`, { hint: file.hint, ...options })
    // The caller's object may also hold the text of a key, which must not reach a log.
    this.file = { setting: file.setting, path: file.path }
    this.why = why
  }
}

/** After a reload or a strict start, the node would lack a plugin that is configured in the datastore. */
export class PluginMissing extends TroopError {
  constructor(name: string, plugins: readonly Plugin[]) {
    const loadErrors = serversOf(plugins).flatMap((server) => server.loadErrors)
    const loadError = loadErrors.find((line) => line.includes(`plugin "${name}"`))
    super(
      'plugin-missing',
      `You are using a plugin that has not been enabled in the configuration: ${name}`,
      {
        hint: loadError ?? `add ${name} to custom_plugins, or delete its configurations`,
      },
    )
  }
}

/** A reloaded plugin declares different lookups, but the cache uses keys of the old ones. */
export class LookupsChanged extends TroopError {
  constructor(entity: string) {
    super('lookups-changed', `the lookups of the entity ${entity} have changed since this node started`, {
      hint: 'restart the node: it relies on them to keep its in-memory data up to date',
    })
  }
}

/** A worker thread or child process exited or failed during a command. */
export class WorkerFailed extends TroopError {
  constructor(message: string, options: { hint?: string | undefined; cause?: unknown } = {}) {
    super('worker-failed', message, options)
  }
}

/** The result is unknown, or nothing was written. */
export class WriteFailed extends TroopError {
  /** Code of the original error. */
  readonly reason: string | undefined

  constructor(message: string, reason: string | undefined) {
    super('write-failed', message)
    this.reason = reason
  }
}

/** Files that the node applies cannot be read, or have errors. Nothing was changed. */
export class FilesRefused extends TroopError {
  readonly errors: readonly ReportedError[]

  constructor(errors: readonly ReportedError[]) {
    super('files-refused', errors.map(describeFileIssue).join('; '))
    this.errors = errors
  }

  static unreadable(error: unknown): FilesRefused {
    if (error instanceof FileFault) return new FilesRefused([error.toJSON()])
    const hint = (error instanceof TroopError && error.hint) || null
    const noLocation = { file: null, line: null, entity: null, field: null }
    return new FilesRefused([{ code: 'file-missing', message: describeError(error), hint, ...noLocation }])
  }
}

export class StartInterrupted extends TroopError {
  constructor() {
    super('start-interrupted', 'stopped before it started serving')
  }
}

/** Causes of a failed start that the command line shows as lists. */
export interface StartFailureDetails {
  readonly ports?: readonly TakenPort[] | undefined
  /** The errors of a `FilesRefused`. */
  readonly errors?: readonly ReportedError[] | undefined
}

/** The node exited, or did not serve in time. */
export class CouldNotStart extends TroopError {
  readonly ports: readonly TakenPort[]
  readonly errors: readonly ReportedError[]

  constructor(message: string, hint: string, { ports = [], errors = [] }: StartFailureDetails = {}) {
    super('could-not-start', message, { hint })
    this.ports = ports
    this.errors = errors
  }
}

/** The process is still running after SIGKILL. */
export class WouldNotStop extends TroopError {
  constructor(pid: number) {
    super('would-not-stop', `process ${pid} is still running after SIGKILL`, {
      hint: `it may be waiting for disk I/O: inspect it with "ps -o pid,stat,wchan -p ${pid}"`,
    })
  }
}
