// Sends the calls of a data plane to its control plane, through its own gate (the check that the datastore is
// still the one that it has accepted). A lost link is reported like a Postgres outage.
import { codeOf } from '../base/errors.ts'
import type { Keyring } from '../base/keyring.ts'
import { RpcProtocol } from '../base/rpc/errors.ts'
import {
  DatastoreAway,
  DatastoreError,
  NoFreeConnection,
  OutcomeUnknown,
} from '../datastore/postgres/errors.ts'
import { Gate } from '../datastore/postgres/gate.ts'
import { type Arguments, callsWithoutFingerprint, type Method, writes } from './calls.ts'
import type { Results } from './control-plane-calls.ts'
import { decodeFailure } from './failure.ts'
import type { Uplink } from './uplink.ts'

export class RemoteCalls {
  /** A control plane that has no data yet accepts an empty datastore, and this node must not follow it. */
  readonly gate: Gate
  readonly #uplink: Pick<Uplink, 'link' | 'onAnswered'>

  constructor(uplink: Pick<Uplink, 'link' | 'onAnswered'>, keyring: Keyring) {
    this.gate = new Gate(keyring)
    this.#uplink = uplink
  }

  /**
   * @param take  called with the records of a scan
   * @throws the errors that the same call has on a node with Postgres
   */
  call<M extends Method>(
    method: M,
    args: Arguments<M>,
    take?: (record: unknown) => void,
  ): Promise<Results[M]> {
    if (callsWithoutFingerprint.has(method)) return this.#send(method, { args })
    return this.gate.pass({
      inspect: () => this.#send('inspect', { args: [] }),
      send: (fingerprint) => this.#send(method, { guard: fingerprint, args }, take),
    })
  }

  async #send<M extends Method>(
    method: M,
    params: object,
    take?: (record: unknown) => void,
  ): Promise<Results[M]> {
    const link = await this.#uplink.link()
    const { result, failure, hasDatastore } = await link.call(method, params, take).catch((error) => {
      throw asOutage(error, method)
    })
    this.#uplink.onAnswered(link, hasDatastore)
    if (failure?.condition === 'incomplete') this.gate.noteIncomplete()
    // This node may lack the key as well, which only its own inspection of the datastore shows.
    if (failure?.condition === 'key-missing') this.gate.close()
    if (failure) throw decodeFailure(failure)
    return result as Results[M]
  }
}

function asOutage(error: unknown, method: Method): unknown {
  // The call was not sent, or not begun.
  if (codeOf(error) === 'rpc-busy')
    return new NoFreeConnection('the link to the control plane is busy', error)
  // A client can make a call too long for a frame, and must not make the node count as disconnected.
  if (error instanceof RpcProtocol) return new DatastoreError('the link cannot carry the call', error)
  const lost = new DatastoreAway(error, 'the link to the control plane has failed')
  return writes.has(method) || method === 'count' ? new OutcomeUnknown(lost) : lost
}
