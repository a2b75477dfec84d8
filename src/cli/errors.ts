// Errors of commands.
import { describeError, TroopError } from '../base/errors.ts'

export class NotRunning extends TroopError {
  /** @param flags  that name another node */
  constructor(workingDir: string, flags: string) {
    super('not-running', 'Troop is not running', {
      hint: `there is no node in ${workingDir}: run "troop start", or name another one with ${flags}`,
    })
  }
}

export class NotServing extends TroopError {
  constructor(workingDir: string) {
    super('not-serving', `the node in ${workingDir} does not serve`, { hint: '"troop status" says why' })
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
    const act = refusals.includes(cause) ? 'refuses the request' : 'does not answer the question'
    super('admin-failed', `the Admin API at ${admin} ${act}: ${why}`, { hint })
  }
}

const refusals: readonly unknown[] = [400, 401, 403, 409]

/** A TLS server ends the connection of a client that speaks plain HTTP. */
const hangUps: readonly unknown[] = ['UND_ERR_SOCKET', 'ECONNRESET']
/** OpenSSL reports these if the server responds in plain HTTP. */
const plainAnswers: readonly unknown[] = ['ERR_SSL_WRONG_VERSION_NUMBER', 'ERR_SSL_PACKET_LENGTH_TOO_LONG']

function remedyFor(admin: string, cause: number | string | undefined): string | undefined {
  if (hangUps.includes(cause) && /^http:/i.test(admin))
    return `if that port has TLS, write --admin ${admin.replace(/^http/i, 'https')}`
  if (plainAnswers.includes(cause))
    return 'that port has no TLS: name the one in admin_ssl_listen, or write http://'
  if (cause === 404) return 'name the address in admin_listen, whose default port is 8002'
  return /CERT|VERIFY/.test(String(cause))
    ? 'NODE_EXTRA_CA_CERTS=<file> adds a certificate to those that this machine trusts'
    : undefined
}

export class StreamEnded extends TroopError {
  constructor(admin: string, isSilent: boolean) {
    const [deed, causes] = isSilent
      ? ['has fallen silent', 'the node is frozen, or the connection to it is lost']
      : ['has ended the stream', 'the node has stopped, its tokens have changed, or the output was not read']
    super('stream-ended', `the Admin API at ${admin} ${deed}`, { hint: `${causes}; run the command again` })
  }
}

export class RequestUnknown extends TroopError {
  /** @param missing  a sentence about the nodes that have not answered */
  constructor(id: string, missing: string | undefined) {
    const kept =
      "Nodes keep only their last ones, in memory. Search the nodes' logs and the access log for the id."
    super('request-unknown', `found no failed or refused request ${id}`, {
      hint: missing ? `${missing} ${kept}` : kept,
    })
  }
}

export class CannotWatch extends TroopError {
  constructor(admin: string) {
    super('cannot-watch', `nothing was changed: the Admin API at ${admin} has no figures for --watch`, {
      hint: 'name the admin_listen of a node of version 0.3.0 or later, or leave out --watch',
    })
  }
}

export class QuestionInvalid extends TroopError {
  constructor(why: string) {
    super('question-invalid', `no request can be like this: ${why}`, {
      hint: 'troop explain https://host/path',
    })
  }
}

/** Standard input ended before the answer. */
export class NoAnswer extends TroopError {
  constructor() {
    super('no-answer', 'nobody answered', { hint: 'use --yes where nobody can' })
  }
}

export class NodeUnknown extends TroopError {
  constructor(name: string) {
    super('node-unknown', `there is no node ${name} in this cluster`, { hint: 'troop cluster members' })
  }
}

export class NodeAmbiguous extends TroopError {
  constructor(text: string, candidates: readonly string[]) {
    super('node-ambiguous', `several nodes fit ${text}: ${candidates.join(', ')}`, {
      hint: 'name one of them',
    })
  }
}

export class NameRefused extends TroopError {
  constructor(name: string, fault: string) {
    const slug = name
      .toLowerCase()
      .replace(/[^a-z0-9]+/g, '-')
      .replace(/^-+|-+$/g, '')
    const isOther = slug !== '' && slug !== name
    super('name-refused', `${JSON.stringify(name)} cannot be the name of a plugin: ${fault}`, {
      hint: isOther ? `${slug} can` : 'choose another one, office-hours for instance',
    })
  }
}

export class WouldOverwrite extends TroopError {
  constructor(path: string, hint = 'choose another name, or another --directory') {
    super('would-overwrite', `${path} is there already, and is left as it is`, { hint })
  }
}

export class NothingToTest extends TroopError {
  constructor(path: string) {
    super('nothing-to-test', `there is no ${path}`, {
      hint: 'name the folder of a plugin, or one file with tests; "troop plugin create" makes both',
    })
  }
}

export class FileNotWritten extends TroopError {
  constructor(path: string, cause: unknown) {
    super('file-not-written', `cannot write ${path}: ${describeError(cause).split(',')[0]}`)
  }
}
