// Formats records as syslog messages (RFC 5424).

import { hostname } from 'node:os'
import type { Clock } from '../../../base/clock.ts'
import type { JsonObject } from '../../../base/json.ts'
import { type KnownAttributes, text } from '../../../model/fields.ts'
import { recordStatus } from './record-member.ts'

/** The index is the number of the severity. */
export const severities = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug'] as const

export const defaultSeverity = 'info'

/** Facility "user" (1), shifted by three bits. */
const facility = 1 * 8

/** The fields that choose the severity of a record, and the least urgent one that is sent. */
export function severityFields<const Given extends KnownAttributes<Given>>(attributes: Given) {
  const severity = { ...text({ default: defaultSeverity, one_of: severities.toReversed() }), ...attributes }
  return {
    log_level: { ...severity, description: 'The minimum severity to send.' },
    successful_severity: { ...severity, description: 'The severity of requests with a status below 400.' },
    client_errors_severity: {
      ...severity,
      description: 'The severity of requests with a status from 400 to 499.',
    },
    server_errors_severity: {
      ...severity,
      description: 'The severity of requests with a status of 500 or more.',
    },
  }
}

/** Filters of existing receivers match the program name of Kong. */
export const program = 'kong'

/**
 * Returns the message for a record; none for a severity below `log_level`.
 * @param data  structured data (RFC 5424, 6.3); `-` for none
 */
export function syslogMessages(
  record: JsonObject,
  config: JsonObject,
  data: string,
  clock: Clock,
  text = JSON.stringify(record),
): string[] {
  const severity = severityOf(record, config)
  if (severity === undefined) return []
  const at = new Date(clock.now()).toISOString()
  return [`<${facility + severity}>1 ${at} ${hostname()} ${program} - - ${data} ${text}`]
}

/** Returns undefined for a severity below `log_level`. */
export function severityOf(record: JsonObject, config: JsonObject): number | undefined {
  const names: readonly string[] = severities
  const numberOf = (name: string) => names.indexOf(String(config[name] ?? defaultSeverity))
  const severity = numberOf(severityFieldOf(record))
  return severity > numberOf('log_level') ? undefined : severity
}

function severityFieldOf(record: JsonObject): keyof ReturnType<typeof severityFields> {
  const status = Number(recordStatus(record))
  if (status >= 500) return 'server_errors_severity'
  return status >= 400 ? 'client_errors_severity' : 'successful_severity'
}
