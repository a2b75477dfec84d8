// Parses a moment in the change history (a change number, an age or a time) as users type it, and formats
// times for output.
import { Errors, Flags } from '@oclif/core'
import { systemClock } from '../../base/clock.ts'
import { parseDuration } from '../../base/duration.ts'
import type { Moment } from '../../reports/configuration-change.ts'

export const momentForms = 'a change number (10432), an age (2h, 3d) or a time (21:40, 2026-03-01 21:40)'

const day = /(\d{4}-\d\d-\d\d)/.source
const time = /(\d\d?):(\d\d)(:\d\d(?:\.\d+)?)?(Z|[+-]\d\d:\d\d)?/.source
const timeForm = new RegExp(`^(?:${day}(?:[ T]|$))?(?:${time})?$`)

export const momentFlag = (description: string) =>
  Flags.custom<Moment>({
    helpValue: '<change or time>',
    description,
    async parse(text, _, { name }) {
      const moment = parseMoment(text, systemClock.now())
      if (moment === undefined) throw new Errors.CLIError(`--${name}: expected ${momentForms}, got "${text}"`)
      return moment
    },
  })()

/** A time without a zone is local, and one without a date means today. Returns undefined for other text. */
export function parseMoment(text: string, nowMs: number): Moment | undefined {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  const ageMs = parseDuration(text)
  const atMs = ageMs === undefined ? parseTime(text, nowMs) : Math.max(0, nowMs - ageMs)
  return Number.isNaN(atMs) ? undefined : new Date(atMs).toISOString()
}

function parseTime(text: string, nowMs: number): number {
  const [found, date = localDate(nowMs), hours = '0', minutes = '00', seconds, zone = ''] =
    timeForm.exec(text) ?? []
  // JavaScript treats February 31 as a day in March.
  if (!found || new Date(date).toJSON()?.slice(0, 10) !== date) return Number.NaN
  // Users copy the second in which a change was made and expect it to be included, so use the end of that
  // second.
  const rest = seconds?.length === ':00'.length ? `${seconds}.999` : (seconds ?? '')
  return Date.parse(`${date}T${hours.padStart(2, '0')}:${minutes}${rest}${zone}`)
}

/** `21:41:07`, with the date unless it is today. */
export function localTime(atMs: number, nowMs: number): string {
  const time = new Date(atMs).toTimeString().slice(0, 8)
  return localDate(atMs) === localDate(nowMs) ? time : `${localDate(atMs)} ${time}`
}

export function localDate(atMs: number): string {
  return new Date(atMs - new Date(atMs).getTimezoneOffset() * 60_000).toISOString().slice(0, 10)
}
