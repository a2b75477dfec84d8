// Reserves the memory that a parser will allocate, before it runs. See DESIGN.md.
import { TroopError } from '../errors.ts'
import type { Memory } from '../threads/memory-budget.ts'

/** The part of a thread's memory budget that parsers use. Undefined means no limit. */
export type ParseMemory = Pick<Memory, 'reserve' | 'reservableBytes'> | undefined

/** No input up to this length costs more than a few megabytes, so it is not scanned. */
const unscannedLengthMax = 16 * 1024

/**
 * Allocations up to this size need no reservation. The margin above the memory budget covers them, which
 * saves a measurement.
 */
export const unreservedBytesMax = 2 * 2 ** 20

/** Adds a margin, because the estimates are only just sufficient for worst-case bodies. */
const safetyFactor = 1.1

/** The message of the 413 for a request that could never be parsed. */
export const tooComplexMessage = 'The request body needs more memory to parse than the gateway has'

/**
 * There is not enough memory to parse a body. The body may well be valid, so never catch this error to skip a
 * check or an edit. It is not a `Refusal`, because plugins interpret a `Refusal` as a body that is too large
 * to search.
 */
export class ParseRejected extends TroopError {
  /** False if the body would not fit even without other traffic. */
  readonly isTemporary: boolean

  constructor(bytes: number, isTemporary: boolean, step = 'parsing the body') {
    const available = isTemporary ? 'is free now' : 'the memory limit allows'
    const message = `${step} needs about ${Math.ceil(bytes / 2 ** 20)} MB, more than ${available}`
    super('parse-memory', message, { hint: 'send fewer values, or raise the memory limit', expose: true })
    this.isTemporary = isTemporary
  }
}

/**
 * Reserves the memory to parse `input`. Declare the result with `using`, in a scope that does not await.
 *
 * @param costOf  scans the input and returns the bytes to reserve. It is not called for a small input, or
 *   without a memory limit.
 * @throws {ParseRejected}
 */
export function reserveToParse<Input extends { readonly length: number }>(
  memory: ParseMemory,
  input: Input,
  costOf: (input: Input) => number,
): Disposable | undefined {
  return needsScan(memory, input) ? reserveBytes(memory, costOf(input)) : undefined
}

export function needsScan(memory: ParseMemory, input: { readonly length: number }): boolean {
  return input.length > unscannedLengthMax && isLimited(memory)
}

/**
 * Like `reserveToParse`, for a cost that is already known.
 * @throws {ParseRejected}
 */
export function reserveBytes(memory: ParseMemory, cost: number): Disposable | undefined {
  if (cost <= unreservedBytesMax || !isLimited(memory)) return undefined
  const bytes = Math.ceil(cost * safetyFactor)
  if (bytes > memory.reservableBytes) throw new ParseRejected(bytes, false)
  const reservation = memory.reserve(bytes)
  if (!reservation) throw new ParseRejected(bytes, true)
  return { [Symbol.dispose]: () => reservation.release() }
}

/**
 * Checks that memory is available without keeping it reserved, for an allocation that other code makes right
 * away.
 * @throws {ParseRejected} unless `bytes` are free
 */
export function checkMemory(memory: ParseMemory, bytes: number): void {
  reserveBytes(memory, bytes)?.[Symbol.dispose]()
}

/** Returns the same budget for allocations that stay in memory. See `Memory.reserve`. */
export function lasting(memory: ParseMemory): ParseMemory {
  return (
    memory && { reservableBytes: memory.reservableBytes, reserve: (bytes) => memory.reserve(bytes, true) }
  )
}

export function isLimited(memory: ParseMemory): memory is NonNullable<ParseMemory> {
  return memory !== undefined && memory.reservableBytes < Number.POSITIVE_INFINITY
}
