// What goes wrong with one of several servers.

export const faults = [
  'killed',
  'moves',
  'vanishes',
  'hangs',
  'resets',
  '503',
  '503, but probes are fine',
  'flaps',
] as const
export type Fault = (typeof faults)[number]

export const probePath = '/up'

/**
 * Connections that the system accepts for a server that does not. Beyond, it drops packets, as a firewall
 * does.
 */
export const backlog = 8
