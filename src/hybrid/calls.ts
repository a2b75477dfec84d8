// The calls of a data plane to its datastore, with their arguments. A carrier answers these and no others.
// Wire format: calls may only be added.
import { z } from 'zod'
import type { Row } from '../base/json.ts'
import { isDataPlane } from '../cluster/membership/member.ts'
import { countRequest } from './count-call.ts'

const position = z.int().nonnegative()
const stamp = z.object({ position, digest: z.string().length(64) })
/** The name of a table, a column or a lookup. `OfferedTables` checks it against the carrier's entities. */
const word = z.string().max(255)
/** Names appear in `X-Troop-Lagging` and on terminals, and take one byte a character in the mesh's frames. */
export const nodeName = word
  .refine(isDataPlane, 'expected the name of a data plane')
  .regex(/^[\w.-]*$/, 'expected only letters, digits, ".", "-" and "_" in the name of a data plane')
const printable = z.string().regex(/^[!-~]{0,64}$/)
const identity = z.object({
  name: nodeName,
  address: printable,
  version: printable,
  ttlSeconds: z.int32().min(60),
  refusesAfterMs: z.int32().nonnegative().nullable(),
})
const where = z.record(word, z.union([z.string(), z.number(), z.boolean(), z.null()]))
const values = z.record(word, z.unknown()) as z.ZodType<Row>
const keys = z.array(z.array(z.string().nullable()).max(8)).max(1000)
const page = z.object({
  columns: z.array(word).max(100).exactOptional(),
  after: z.string().nullable(),
  size: z.int().positive().max(100_000),
})
const eventSearch = z.object({
  after: z.int().min(-1),
  size: z.int().nonnegative().max(10_000),
  entity: word.optional(),
  operation: word.optional(),
})

const texts = z.array(z.string().max(255)).max(1000)
const suspects = z
  .object({ columns: z.array(word).max(100), texts: texts.max(20), otherNameThan: texts.exactOptional() })
  .refine(({ columns, texts, otherNameThan }) => columns.length * texts.length > 0 || otherNameThan)
/** Each mention of a table can yield thousands of rows. */
const suspectTables = z
  .array(z.tuple([word, suspects]))
  .max(1000)
  .refine((all) => new Map(all).size === all.length, 'expected each table once')
const sponsorTerms = z.object({
  circumstances: z.record(word, z.string().max(4096)),
  mode: z.enum(['counted', 'always']),
  held: z.object({ cluster: word, stamp, isEmpty: z.boolean(), seenAt: z.number().optional() }).optional(),
})

export const calls = {
  inspect: z.tuple([]),
  cluster: z.tuple([]),
  schema: z.tuple([]),
  'notes.read': z.tuple([]),
  'notes.other-cluster': z.tuple([]),
  count: z.tuple([z.array(countRequest)]),
  marks: z.tuple([]),
  /** See features/cache-invalidation. */
  invalidate: z.tuple([z.object({ hashes: z.array(z.uint32()).max(4096), hasGap: z.boolean() })]),
  'log.fetch': z.tuple([stamp]),
  'log.head': z.tuple([]),
  /** A data plane of 0.5.0 can send a fraction as its limit of events. */
  'log.read': z.tuple([stamp, z.number().positive().transform(Math.ceil).nullable()]),
  'log.has-both': z.tuple([stamp, stamp]),
  'log.request-check': z.tuple([word]),
  'log.search': z.tuple([eventSearch]),
  /** The last argument names the tables whose related rows are wanted. */
  'store.find': z.tuple([word, word, keys, z.enum(['primary', 'replica', 'replica-only']), z.array(word)]),
  'store.page': z.tuple([word, page]),
  'store.scan': z.tuple([z.array(word).max(1000)]),
  'store.distinct': z.tuple([word, word]),
  'store.suspects': z.tuple([suspectTables]),
  'store.suspect': z.tuple([word, z.guid()]),
  'node.runs': z.tuple([nodeName]),
  'node.row': z.tuple([nodeName]),
  'node.require-writable': z.tuple([]),
  'node.heartbeat': z.tuple([nodeName, position, position]),
  'node.announce': z.tuple([nodeName, position, z.object({ proxies: z.boolean(), plugins: texts })]),
  'node.register': z.tuple([identity, position.nullable()]),
  'node.restore': z.tuple([identity, position]),
  'node.leave': z.tuple([nodeName, position, z.enum(['leaving', 'left'])]),
  'node.force-leave': z.tuple([nodeName]),
  'sponsor.offer': z.tuple([sponsorTerms]),
  'sponsor.page': z.tuple([word, page.extend({ size: page.shape.size.max(1000) })]),
  'sponsor.accept': z.tuple([sponsorTerms, identity, stamp]),
  'rows.read': z.tuple([word, where]),
  'rows.insert': z.tuple([word, values]),
  'rows.update': z.tuple([word, where, values, z.boolean()]),
  'rows.exchange': z.tuple([word, where, word, values]),
  'rows.remove': z.tuple([word, where]),
}

export type Method = keyof typeof calls
export type Arguments<M extends Method> = z.output<(typeof calls)[M]>

export type Invalidations = Arguments<'invalidate'>[0]

/** `guard` is the fingerprint of the datastore that the data plane has accepted (postgres/gate.ts). */
export const request = z.object({ guard: z.string().max(64).optional(), args: z.array(z.unknown()) })

/** Calls without a guard: `inspect` yields the fingerprint, and the others read no rows from Postgres. */
export const unguarded: ReadonlySet<Method> = new Set([
  'inspect',
  'log.fetch',
  'node.runs',
  'notes.other-cluster',
  'count',
  'marks',
  'invalidate',
  'sponsor.offer',
  'sponsor.page',
  'sponsor.accept',
])

/** Calls that write to Postgres. A lost answer is `OutcomeUnknown`, and the call is never repeated. */
export const writes: ReadonlySet<string> = new Set<Method>([
  'node.register',
  'node.restore',
  'node.leave',
  'node.force-leave',
  'rows.insert',
  'rows.update',
  'rows.exchange',
  'rows.remove',
])
