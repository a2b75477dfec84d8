// The confirmation prompts before a configuration change. Each function returns the reason why the change may
// not proceed, or undefined if it is confirmed.
import { createWriteStream, openSync } from 'node:fs'
import { createInterface } from 'node:readline/promises'
import { ReadStream } from 'node:tty'
import type { ConfigurationReport, ReportedError } from '../../reports/configuration-change.ts'
import type { UndoReport } from '../../reports/undo.ts'
import { changesIn } from './change-list.ts'

type Rejection = Pick<ReportedError, 'code' | 'message' | 'hint'>

const shadowRejections = {
  passed: {
    code: 'no-answer',
    message:
      'the shadow run passed and the change requires confirmation, but prompting is not possible here.',
    hint: 'Run it with --yes.',
  },
  stopped: {
    code: 'shadow-stopped',
    message: 'the shadow run stopped the change.',
    hint: 'If this is intended, apply it without --shadow.',
  },
  inconclusive: {
    code: 'shadow-inconclusive',
    message: 'the shadow run could not show that the change is safe.',
    hint: 'Run it again while the gateway has traffic, or apply it without --shadow.',
  },
}

export function confirmOperation(
  plan: ConfigurationReport,
  act: 'update' | 'delete',
  mayPrompt: boolean,
): Promise<ReportedError | undefined> {
  const count = plan[act]
  const isAll = changesIn(plan) === count
  const question = isAll
    ? `${act.replace(/^./, (first) => first.toUpperCase())} ${countEntities(count)}?`
    : `Apply all changes and ${act} ${countEntities(count)}?`
  return promptForConfirmation(question, mayPrompt, {
    code: 'no-answer',
    message:
      `${count} ${act}${count === 1 ? ' requires' : 's require'} confirmation, but prompting is not ` +
      'possible here.',
    hint: 'Review them with --dry-run, then run the command with --yes.',
  })
}

/**
 * @param isAgreed  true for `--yes`, which only counts if the shadow run (a test of the plan against live
 *   requests) has passed
 */
export async function confirmAfterShadow(
  plan: ConfigurationReport,
  isAgreed: boolean,
  mayPrompt: boolean,
): Promise<ReportedError | undefined> {
  const { outcome = 'unchanged', reasons = [] } = plan.shadow ?? {}
  if (outcome === 'unchanged' || (outcome === 'passed' && isAgreed)) return undefined
  const question =
    plan.delete > 0 ? `Apply all changes and delete ${countEntities(plan.delete)}?` : 'Apply all changes?'
  const { code, message, hint: general } = shadowRejections[outcome]
  const hint = reasons.map((reason) => reason.hint).join(' ') || general
  const rejection = await promptForConfirmation(question, mayPrompt && !isAgreed, { code, message, hint })
  return rejection && { ...rejection, code }
}

export function confirmOpenings(plan: UndoReport, mayPrompt: boolean): Promise<ReportedError | undefined> {
  const deletes = plan.delete > 0 ? `, delete ${countEntities(plan.delete)},` : ''
  return promptForConfirmation(
    `Apply this undo${deletes} and allow requests that are currently rejected?`,
    mayPrompt,
    {
      code: 'undo-opens',
      message: 'the undo may allow requests that are currently rejected.',
      hint: `If this is intended, run it with ${plan.delete > 0 ? '--yes and ' : ''}--allow-opening.`,
    },
  )
}

function countEntities(count: number): string {
  return `${count} ${count === 1 ? 'entity' : 'entities'}`
}

/** @param withoutPrompt  the rejection to return if prompting is not possible */
export async function promptForConfirmation(
  question: string,
  mayPrompt: boolean,
  withoutPrompt: Rejection,
): Promise<ReportedError | undefined> {
  const answer = mayPrompt && !process.env.CI ? await promptTerminal(`${question} [y/N] `) : undefined
  if (/^y(es)?$/i.test(answer?.trim() ?? '')) return undefined
  const rejection =
    answer === undefined ? withoutPrompt : { code: 'no-answer', message: 'the answer was no', hint: null }
  return { ...rejection, file: null, line: null, entity: null, field: null }
}

/** Prompts on /dev/tty, since stdin may be supplying a file. Returns undefined without a terminal. */
async function promptTerminal(question: string): Promise<string | undefined> {
  if (!process.stderr.isTTY && !process.stdout.isTTY) return undefined
  let terminal: number
  try {
    terminal = openSync('/dev/tty', 'r+')
  } catch {
    return undefined
  }
  // A plain file stream would keep the program running until another line is typed.
  const input = new ReadStream(terminal)
  const output = createWriteStream('/dev/tty')
  const lines = createInterface({ input, output })
  try {
    return await lines.question(question)
  } finally {
    lines.close()
    input.destroy()
    output.end()
  }
}
