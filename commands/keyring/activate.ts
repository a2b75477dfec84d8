import { Args, Flags } from '@oclif/core'
import { systemClock } from '../../src/base/clock.ts'
import { codeOf, TroopError } from '../../src/base/errors.ts'
import { SealingKey } from '../../src/base/keyring.ts'
import type { AdminAccess } from '../../src/cli/admin-client.ts'
import { adminFlags } from '../../src/cli/admin-command.ts'
import { promptForConfirmation } from '../../src/cli/config/confirmation.ts'
import { type ActivationResult, activate } from '../../src/cli/keyring/activation.ts'
import { KeyringCommand } from '../../src/cli/keyring/keyring-command.ts'
import { nodesWithout, planLines, remainderLines } from '../../src/cli/keyring/keyring-messages.ts'
import { isTerminal } from '../../src/cli/printer.ts'
import { Progress } from '../../src/cli/progress.ts'
import { timeoutFlag } from '../../src/cli/timeout-flag.ts'
import type { KeyringReport } from '../../src/reports/keyring.ts'

/** How often a progress line is printed if stderr is not a terminal. */
const progressIntervalMs = 10_000

const listHint = '"troop keyring list" shows the key IDs'

export class KeyringActivate extends KeyringCommand {
  static override summary = 'Encrypt all secrets with a key, or turn encryption off'
  static override description =
    'Enables the keyring, switches to another key, or disables the keyring in a single transaction. ' +
    'Writes are blocked until it finishes. Exits with code 3 if a node has not confirmed the change, ' +
    'or 4 if the outcome is unknown.'
  static override examples = ['troop keyring activate 5f0c3a9e17b2d846', 'troop keyring activate none --yes']
  static override args = {
    id: Args.string({
      ignoreStdin: true,
      description: 'ID of a key that every node has, or "none" to disable encryption',
    }),
  }
  static override flags = {
    yes: Flags.boolean({ char: 'y', description: 'skip the confirmation prompt' }),
    timeout: timeoutFlag('how long to wait for the nodes if the connection is lost', 60_000),
    ...adminFlags,
  }

  override async run(): Promise<void> {
    const { args, flags } = await this.parse(KeyringActivate)
    const id = parseKeyId(args.id ?? '')
    const admin = await this.findAdmin(flags)
    const before = await this.readKeyring(admin)
    assertCanActivate(before, id)
    if (id === null && before.active === null) {
      if (flags.json) return this.printJson({ outcome: 'unchanged', active: null, errors: [] })
      return this.output.plain('Nothing to change. No key is active.')
    }
    for (const line of planLines(before, id)) this.printer.plain(line)
    if (!flags.yes) await requireConfirmation(id, !flags.json)
    const { delivery, ...result } = await this.#activate(admin, before, id, flags.timeout)
    this.checkDelivery(delivery)
    const followUpLines = remainderLines(before.active, id, result)
    if (flags.json) {
      this.printJson({ outcome: 'saved', active: id, ...result, ...delivery, errors: [] })
      for (const line of followUpLines) this.printer.plain(line)
      return
    }
    const state = id === null ? 'Secrets are stored in clear' : `The key ${id} is active`
    this.printLines([`${state}, on ${delivery.applied} of ${delivery.nodes} nodes.`, ...followUpLines])
    this.printLagging(
      delivery,
      'The activation is saved, and each node will apply it when it reaches the database.',
    )
  }

  async #activate(
    admin: AdminAccess,
    before: KeyringReport,
    id: string | null,
    timeoutMs: number,
  ): Promise<ActivationResult> {
    const progress = isTerminal(process.stderr) ? new Progress(process.stderr, 'Activating') : undefined
    let printedAtMs = systemClock.monotonic()
    const report = (step: string) => {
      progress?.step(step)
      if (progress || systemClock.monotonic() - printedAtMs < progressIntervalMs) return
      printedAtMs = systemClock.monotonic()
      this.printer.plain(step)
    }
    const onInterrupt = () => {
      progress?.stop()
      this.printer.line(
        'warn',
        'The activation continues on the node. "troop keyring list" shows its progress.',
      )
      process.exit(130)
    }
    process.once('SIGINT', onInterrupt)
    try {
      return await activate(admin, { id, after: before.position, patienceMs: timeoutMs, report })
    } finally {
      process.off('SIGINT', onInterrupt)
      progress?.stop()
    }
  }

  protected override async catch(error: Error): Promise<void> {
    await super.catch(error)
    if (codeOf(error) === 'outcome-unknown') process.exitCode = 4
  }
}

/** Error messages never echo the input, which may be a secret key or part of one. */
function parseKeyId(given: string): string | null {
  const text = given.trim()
  if (/^none$/i.test(text)) return null
  if (/^[\da-f]{16}$/i.test(text)) return text.toLowerCase()
  if (/^[A-Za-z0-9+/]{43}=?$/.test(text))
    throw new TroopError(
      'key-id-invalid',
      `that is a key, not a key ID; its ID is ${new SealingKey(text).id}`,
      {
        hint: 'the key was not sent, but it may now be in your shell history; activate a key by its ID',
      },
    )
  throw new TroopError('key-id-invalid', 'expected a key ID (16 hex digits) or none', {
    hint: listHint,
  })
}

/**
 * The node checks this too, but checking here avoids prompting for an activation that is sure to be rejected.
 */
function assertCanActivate(report: KeyringReport, id: string | null): void {
  const rejection = (reason: string, hint: string) =>
    new TroopError('activation-refused', `nothing was changed: ${reason}`, { hint })
  if (report.activation) throw rejection('another activation is running', 'wait for it to finish')
  if (id === null) return
  const missingOnNodes = nodesWithout(report, id)
  if (missingOnNodes !== '')
    throw rejection(
      `the key ${id} is ${missingOnNodes}`,
      `every registered node must be running and have the key in keyring_keys; ${listHint}`,
    )
}

async function requireConfirmation(id: string | null, canPrompt: boolean): Promise<void> {
  const rejection = await promptForConfirmation(
    id === null ? 'Disable the keyring?' : `Activate ${id}?`,
    canPrompt,
    {
      code: 'no-answer',
      message: 'an activation requires confirmation, but prompting is not possible here',
      hint: 'run it with --yes',
    },
  )
  if (rejection)
    throw new TroopError(rejection.code, `nothing was changed: ${rejection.message}`, {
      hint: rejection.hint ?? undefined,
    })
}
