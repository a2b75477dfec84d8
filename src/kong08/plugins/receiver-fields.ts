// The configuration fields that Kong 0.8's logging plugins share: the receiver's address, connection
// timeouts, and severities.

import type { Json } from '../../base/json.ts'
import { isPort, parseHost } from '../../base/net/address.ts'
import type { FieldVerdict, TableField, TableFields } from '../../model/tables/define.ts'
import {
  defaultKeepaliveMs,
  defaultTimeoutMs,
  receiverHost,
} from '../../plugins/kit/logging/record-queues.ts'
import { defaultSeverity, severities } from '../../plugins/kit/logging/syslog-message.ts'

export const hostField = {
  type: 'string',
  check: (value) => ({ value: receiverHost(value) }),
  warn: (value) => warnOfHost(value, 'port'),
  help: 'host name or address of the receiver',
} as const satisfies TableField

export const portField = {
  type: 'number',
  check: checkPort,
  help: 'port of the receiver',
} as const satisfies TableField

export const timeoutField = {
  type: 'number',
  default: defaultTimeoutMs,
  help: 'timeout for each step, in milliseconds',
} as const satisfies TableField

export const connectionFields = {
  timeout: timeoutField,
  keepalive: {
    type: 'number',
    default: defaultKeepaliveMs,
    help: 'time until an idle connection is closed, in milliseconds',
  },
} as const satisfies TableFields

/** @param portField  the field that the warning points to for the port */
export function warnOfHost(value: Json, portField: string): string | undefined {
  if (parseHost(String(value)) !== undefined) return undefined
  return `expected only a host name or address, got '${value}'; specify the port in ${portField}`
}

function checkPort(value: Json): FieldVerdict {
  const port = Number(value)
  if (isPort(port)) return undefined
  return { error: `port must be a whole number from 1 to 65535, got ${port}` }
}

const severityField = {
  type: 'string',
  default: defaultSeverity,
  enum: severities,
} as const satisfies TableField

export const severityFields = {
  log_level: { ...severityField, help: 'minimum severity to send' },
  successful_severity: { ...severityField, help: 'severity of responses with a status below 400' },
  client_errors_severity: { ...severityField, help: 'severity of responses with a status from 400 to 499' },
  server_errors_severity: { ...severityField, help: 'severity of responses with a status of 500 or more' },
} as const satisfies TableFields
