// Errors between nodes.
import { TroopError } from '../base/errors.ts'

/** A key is malformed. The message never contains it. */
export class KeyInvalid extends TroopError {
  constructor(message: string) {
    super('key-invalid', message, { hint: 'troop cluster keygen' })
  }
}

/** The node does not use the key in the datastore, so a rotation of that key would shut nobody out. */
export class KeyConfigured extends TroopError {
  constructor() {
    super(
      'key-configured',
      'this node uses the key in cluster.encrypt, not the one in Postgres; nothing was changed',
      {
        hint: 'generate a key with troop cluster keygen, then reload all nodes with [old, new], then [new, old], then [new]',
      },
    )
  }
}

export class NeedsPostgres extends TroopError {
  constructor() {
    super(
      'needs-postgres',
      'a data plane has no Postgres connection or Admin API, and is not aware of other nodes',
      {
        hint: 'run the command on a control plane',
      },
    )
  }
}

/** Two rotations ran at the same time. */
export class KeyReplaced extends TroopError {
  constructor() {
    super('key-replaced', 'the cluster key was replaced by a different key during this rotation', {
      hint: 'troop cluster rotate-key',
    })
  }
}

/** The machine refused the connection, so the node has stopped. */
export class NothingListens extends TroopError {
  constructor(address: string) {
    super('nothing-listens', `no node is listening at ${address}`)
  }
}

/** The connection timed out or broke. */
export class PeerUnreachable extends TroopError {
  constructor(address: string, cause: unknown) {
    super('peer-unreachable', `the node at ${address} cannot be reached`, { cause })
  }
}

/** The other side does not have the cluster's key, or rejects this node's key. */
export class PeerUntrusted extends TroopError {
  constructor(address: string, cause?: unknown) {
    super('peer-untrusted', `the node at ${address} does not have this cluster's key`, {
      cause,
      hint: 'cluster.encrypt must be set to the same key on all nodes, or be unset on all of them',
    })
  }
}

/** One node rejected the other after the key exchange. Both nodes have the reason. */
export class HelloRefused extends TroopError {
  /** A `RejectionReason`, or one that only newer versions use. */
  readonly reason: string
  readonly by: 'us' | 'them'

  constructor(address: string, by: 'us' | 'them', { reason, message }: { reason: string; message: string }) {
    const who = by === 'them' ? `the node at ${address} refused` : `refused the node at ${address}`
    super('hello-refused', `${who} (${reason}): ${message}`)
    this.reason = reason
    this.by = by
  }
}

export class TransportStopped extends TroopError {
  constructor() {
    super('transport-stopped', 'the connections to other nodes are stopped')
  }
}

/** A working directory was copied, and the host name is the same. */
export class NameTaken extends TroopError {
  constructor(name: string, address: string) {
    super('name-taken', `another node is already running with the name ${name}, at ${address}`, {
      hint: 'give each node its own working directory; if you copied a directory, remove its node-name file',
    })
  }
}

/** Nodes on other machines would dial themselves. */
export class LoopbackAdvertised extends TroopError {
  constructor(address: string, other: string) {
    super(
      'loopback-advertised',
      `cluster.advertise: ${address} is not reachable from other machines, but ${other} runs on another machine`,
      {
        hint: 'set cluster.advertise to an address of this machine that the other nodes can reach',
      },
    )
  }
}

/**
 * The node has a change, but has not recorded that on disk, so it could lose the change in a restart without
 * the datastore.
 */
export class ReceiptLate extends TroopError {
  constructor(position: number) {
    super('receipt-late', `this node did not write change ${position} to disk in time`)
  }
}

/** The node has a change, but a data plane that it sponsors does not. */
export class SponsoredLate extends TroopError {
  constructor(position: number) {
    super('sponsored-late', `a data plane that this node sponsors has not acknowledged change ${position}`)
  }
}
