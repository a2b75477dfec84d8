// What happens to a fleet in a day. Every day has all events; the seed decides their order and their victims.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'
import { testKey } from '../../support/node/keyring.ts'
import { lastLines, retryUntil, runningNodes, until } from '../../support/wait.ts'
import { lacksKey } from './checker.ts'
import type { Clients } from './clients.ts'
import type { Fleet, Machine, Role } from './fleet.ts'
import type { Probe } from './history.ts'

/** The numbers of writes while a node is unreachable but still registered, and in each other phase. */
const writesInFault = 4
const writesInCalm = 15
/** The autoscaler gives up a machine after this time. */
const recoveryMsMax = 120_000
const probePauseMs = 250

export class Day {
  /** The machines that did not recover. The day continues without them, so that all checks still run. */
  readonly givenUp: string[] = []
  readonly #fleet: Fleet
  readonly #clients: Clients
  readonly #random: Random
  readonly #report: (line: string) => void

  constructor(fleet: Fleet, clients: Clients, random: Random, report: (line: string) => void) {
    this.#fleet = fleet
    this.#clients = clients
    this.#random = random
    this.#report = report
  }

  async run(): Promise<void> {
    const original = await this.#begin()
    this.#clients.start()
    await this.#cloneDuringCut(original)
    const events = this.#listEvents()
    while (events.length > 0) {
      await this.#settle()
      await this.#clients.untilWrites(writesInCalm)
      await events.splice(randomInteger(this.#random, events.length), 1)[0]?.()
    }
    await this.#settle()
    await this.#clients.untilWrites(writesInCalm)
    await this.#clients.stop()
    await this.#settle()
    for (const machine of this.#fleet.machines) await this.#untilCopied(machine)
  }

  /** Returns the data plane whose working directory all later machines start from. */
  async #begin(): Promise<Machine> {
    await this.#scaleOut('control_plane')
    await this.#scaleOut('control_plane')
    await this.#clients.fill()
    const original = await this.#scaleOut('data_plane')
    await this.#untilCopied(original)
    await this.#fleet.takeImage(original)
    await Promise.all([this.#scaleOut('traditional'), this.#scaleOut('traditional')])
    return original
  }

  #listEvents(): (() => Promise<void>)[] {
    const ofRole = (role: Role, other: Role) => [
      async () => this.#replace(await this.#choose(role), 'SIGQUIT'),
      async () => this.#replace(await this.#choose(role), 'SIGKILL'),
      async () => this.#restart(await this.#choose(role), 'SIGKILL'),
      async () => this.#removeDuringCut(await this.#choose(role)),
      async () => this.#rotateWithout(await this.#choose(role), await this.#choose(other)),
    ]
    return [
      ...ofRole('traditional', 'data_plane'),
      ...ofRole('data_plane', 'traditional'),
      async () => this.#restart(await this.#choose('control_plane'), 'SIGKILL'),
      async () => this.#restartControlPlanesDuringCut(await this.#choose('data_plane')),
    ]
  }

  async #cloneDuringCut(original: Machine): Promise<void> {
    await this.#cutOff(original)
    await until(async () =>
      (await this.#clients.ask('GET', '/cluster?status=failed')).text.includes(original.host),
    )
    await this.#scaleOut(original.role)
    await this.#clients.untilWrites(writesInFault)
    await this.#fleet.mend()
  }

  async #replace(machine: Machine, signal: NodeJS.Signals): Promise<void> {
    await this.#end(machine, signal)
    this.#fleet.machines.delete(machine)
    await this.#clients.untilWrites(writesInFault)
    if (signal === 'SIGKILL') await this.#removeRow(machine)
    await this.#scaleOut(machine.role)
  }

  async #restart(machine: Machine, signal: NodeJS.Signals): Promise<void> {
    await this.#end(machine, signal)
    await this.#clients.untilWrites(writesInFault)
    this.#launch(machine)
    await this.#untilCurrent(machine)
  }

  async #removeDuringCut(machine: Machine): Promise<void> {
    await this.#cutOff(machine)
    await this.#removeRow(machine)
    await this.#clients.untilWrites(writesInCalm)
    await this.#fleet.mend()
  }

  /** Afterwards no control plane has the missed changes in memory, so the data plane must read the log. */
  async #restartControlPlanesDuringCut(dataPlane: Machine): Promise<void> {
    await this.#cutOff(dataPlane)
    for (const machine of this.#fleet.withRole('control_plane')) await this.#restart(machine, 'SIGQUIT')
    await this.#fleet.mend()
  }

  /** Both machines miss a rotation of the keyring, return with their old key files, and get the key later. */
  async #rotateWithout(killed: Machine, cut: Machine): Promise<void> {
    const absent = [killed, cut]
    await this.#untilCopied(killed)
    await this.#end(killed, 'SIGKILL')
    await this.#cutOff(cut)
    for (const machine of absent) await this.#removeRow(machine)
    await this.#rotate([...this.#fleet.machines].filter((machine) => !absent.includes(machine)))
    await this.#clients.untilWrites(writesInFault)
    await this.#fleet.mend()
    this.#launch(killed)
    await Promise.all(absent.map((machine) => this.#untilHealth(machine, 'report the missing key', lacksKey)))
    await this.#clients.untilWrites(writesInCalm)
    for (const machine of absent) await this.#fleet.writeKeyFile(machine)
  }

  async #rotate(machines: readonly Machine[]): Promise<void> {
    const [former] = this.#fleet.keys
    const key = testKey(`after ${former.id}`)
    this.#report('the keyring is rotated')
    this.#fleet.keys = [key, former]
    for (const machine of machines) await this.#fleet.writeKeyFile(machine)
    await retryUntil(
      async () => (await this.#clients.ask('GET', '/keyring')).body,
      ({ keys }) => keys.find(({ id }: { id: string }) => id === key.id)?.nodes.length === machines.length,
    )
    const { status, text } = await this.#clients.ask('POST', '/keyring/activate', { key: key.id })
    expect(status, text).to.be.below(300)
  }

  async #choose(role: Role): Promise<Machine> {
    return (
      pick(
        this.#random,
        this.#fleet.withRole(role).sort((a, b) => a.host.localeCompare(b.host)),
      ) ?? this.#scaleOut(role)
    )
  }

  async #scaleOut(role: Role): Promise<Machine> {
    const machine = await this.#fleet.add(role)
    this.#launch(machine)
    await this.#untilCurrent(machine)
    return machine
  }

  /** The next wait for the machine's health reports a failed start. */
  #launch({ host, node }: Machine): void {
    this.#report(`${host} starts`)
    node.launch().catch(() => {})
  }

  async #end({ host, node }: Machine, signal: NodeJS.Signals): Promise<void> {
    this.#report(`${host} gets ${signal}`)
    node.signal(signal)
    await node.ended()
  }

  async #cutOff(machine: Machine): Promise<void> {
    this.#report(`${machine.host} is cut off`)
    await this.#fleet.cutOff(machine)
    await this.#clients.untilWrites(writesInFault)
  }

  #removeRow(machine: Machine): Promise<void> {
    this.#report(`the row of ${machine.host} is removed`)
    return this.#clients.removeRow(machine)
  }

  async #settle(): Promise<void> {
    await Promise.all([...this.#fleet.machines].map((machine) => this.#untilCurrent(machine)))
  }

  /** Waits until the node is ready, and reports that it has all changes up to now. */
  #untilCurrent(machine: Machine): Promise<void> {
    const startedAt = systemClock.monotonic()
    return this.#untilHealth(machine, 'catch up', ({ sentAt, health }) => {
      if (!health?.ready || !health.datastore?.reachable) return false
      return sentAt - (health.freshness ?? Number.POSITIVE_INFINITY) > startedAt
    })
  }

  /** Other events do not wait for this, so they also hit nodes whose copies still fill. */
  #untilCopied(machine: Machine): Promise<void> {
    return this.#untilHealth(machine, 'fill its copy', ({ health }) => health?.copy === 'complete')
  }

  async #untilHealth(machine: Machine, claim: string, holds: (probe: Probe) => boolean): Promise<void> {
    const { host, node } = machine
    const deadline = systemClock.monotonic() + recoveryMsMax
    const last = await retryUntil(
      () => this.#clients.probe(machine),
      (probe) => holds(probe) || probe.sentAt > deadline || !runningNodes.has(node),
      { pause: () => systemClock.sleep(probePauseMs) },
    )
    if (holds(last)) return
    this.#report(`${host} does not ${claim}: ${JSON.stringify(last.health)}`)
    await this.#end(machine, 'SIGKILL')
    this.givenUp.push(`${host} does not ${claim}:\n${lastLines(node.output)}`)
    this.#fleet.machines.delete(machine)
    await this.#removeRow(machine)
  }
}
