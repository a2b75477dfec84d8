// Errors of commands.
import { describeError, TroopError } from '../base/errors.ts'

export class NotRunning extends TroopError {
  /** @param flags  the flags that select another node, for the hint */
  constructor(workingDir: string, flags: string) {
    super('not-running', 'Troop is not running', {
      hint: `there is no node in ${workingDir}: run "troop start", or select another node with ${flags}`,
    })
  }
}

export class NotServing extends TroopError {
  constructor(workingDir: string) {
    super('not-serving', `the node in ${workingDir} is not serving`, { hint: '"troop status" shows why' })
  }
}

export class KongCommandRefused extends TroopError {
  constructor(why: string, hint = '"kong --help" lists the commands') {
    super('kong-command-refused', why, { hint })
  }
}

export class AdminFailed extends TroopError {
  /** @param cause  status of the response, or code of the error */
  constructor(admin: string, why: string, cause?: number | string, hint = remedyFor(admin, cause)) {
    const act = rejectionStatuses.includes(cause) ? 'rejected the request' : 'could not complete the request'
    super('admin-failed', `the Admin API at ${admin} ${act}: ${why}`, { hint })
  }
}

const rejectionStatuses: readonly unknown[] = [400, 401, 403, 409]

/** A TLS server closes the connection of a client that speaks plain HTTP. */
const hangUps: readonly unknown[] = ['UND_ERR_SOCKET', 'ECONNRESET']
/** OpenSSL reports these if the server responds in plain HTTP. */
const plainHttpErrors: readonly unknown[] = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']

function remedyFor(admin: string, cause: number | string | undefined): string | undefined {
  if (hangUps.includes(cause) && /^http:/i.test(admin))
    return `if that port uses TLS, use --admin ${admin.replace(/^http/i, 'https')}`
  if (plainHttpErrors.includes(cause))
    return 'that port does not use TLS: specify the port in admin_ssl_listen, or use http://'
  if (cause === 404) return 'use the admin_listen address, whose default port is 8002'
  return /CERT|VERIFY/.test(String(cause))
    ? 'set NODE_EXTRA_CA_CERTS=<file> to trust an additional certificate'
    : undefined
}

export class StreamEnded extends TroopError {
  constructor(admin: string, isSilent: boolean) {
    const [symptom, causes] = isSilent
      ? ['has stopped responding', 'the node is frozen, or the connection to it was lost']
      : ['closed the stream', 'the node has stopped, its tokens have changed, or the output was not read']
    super('stream-ended', `the Admin API at ${admin} ${symptom}`, {
      hint: `${causes}; run the command again`,
    })
  }
}

export class RequestUnknown extends TroopError {
  /** @param missing  a message about the nodes that have not responded */
  constructor(id: string, missing: string | undefined) {
    const kept =
      "Nodes keep only recent failures, in memory. Search the nodes' logs and the access log for the ID."
    super('request-unknown', `found no failed or rejected request ${id}`, {
      hint: missing ? `${missing} ${kept}` : kept,
    })
  }
}

export class QuestionInvalid extends TroopError {
  constructor(why: string) {
    super('question-invalid', `invalid request: ${why}`, {
      hint: 'troop explain https://host/path',
    })
  }
}

/** Standard input ended before the answer. */
export class NoAnswer extends TroopError {
  constructor() {
    super('no-answer', 'the prompt was not answered', { hint: 'use --yes in non-interactive environments' })
  }
}

export class NodeUnknown extends TroopError {
  constructor(name: string) {
    super('node-unknown', `there is no node ${name} in this cluster`, { hint: 'troop cluster members' })
  }
}

export class NodeAmbiguous extends TroopError {
  constructor(text: string, candidates: readonly string[]) {
    super('node-ambiguous', `several nodes match ${text}: ${candidates.join(', ')}`, {
      hint: 'specify one of them',
    })
  }
}

export class NameRefused extends TroopError {
  constructor(name: string, reason: string) {
    const slug = name
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, '-')
      .replace(/^-+|-+$/g, '')
    const isOther = slug !== '' && slug !== name
    super('name-refused', `${JSON.stringify(name)} is not a valid plugin name: ${reason}`, {
      hint: isOther ? `try ${slug}` : 'choose a different name, such as office-hours',
    })
  }
}

export class WouldOverwrite extends TroopError {
  constructor(path: string, hint = 'choose a different name or --directory') {
    super('would-overwrite', `${path} already exists and was not overwritten`, { hint })
  }
}

export class NothingToTest extends TroopError {
  constructor(path: string) {
    super('nothing-to-test', `${path} does not exist`, {
      hint: 'specify a plugin directory or a test file; "troop plugin create" generates both',
    })
  }
}

export class FileNotWritten extends TroopError {
  constructor(path: string, cause: unknown) {
    super('file-not-written', `cannot write ${path}: ${describeError(cause).split(',')[0]}`)
  }
}
