// The calls by which a data plane reaches the datastore through its control plane, with their arguments. A
// control plane accepts no others. Wire format: calls may only be added.
import { z } from 'zod'
import type { Row } from '../base/json.ts'
import { isDataPlane } from '../cluster/membership/member.ts'
import { countRequest } from './count-call.ts'

const position = z.int().nonnegative()
const stamp = z.object({ position, digest: z.string().length(64) })
/**
 * The name of a table, a column or a lookup. `OfferedTables` checks it against the control plane's entities.
 */
const identifier = z.string().max(255)
/** Names appear in `X-Troop-Lagging` and on terminals, and take one byte a character in the mesh's frames. */
export const nodeName = identifier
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
const where = z.record(identifier, z.union([z.string(), z.number(), z.boolean(), z.null()]))
const values = z.record(identifier, z.unknown()) as z.ZodType<Row>
const keys = z.array(z.array(z.string().nullable()).max(8)).max(1000)
const page = z.object({
  columns: z.array(identifier).max(100).exactOptional(),
  after: z.string().nullable(),
  size: z.int().positive().max(100_000),
  bytesMax: z.int().positive().exactOptional(),
})
const eventSearch = z.object({
  after: z.int().min(-1),
  size: z.int().nonnegative().max(10_000),
  entity: identifier.optional(),
  operation: identifier.optional(),
})

const strings = z.array(z.string().max(255)).max(1000)
const suspects = z
  .object({
    columns: z.array(identifier).max(100),
    texts: strings.max(20),
    otherNameThan: strings.exactOptional(),
  })
  .refine(({ columns, texts, otherNameThan }) => columns.length * texts.length > 0 || otherNameThan)
/** Each mention of a table can yield thousands of rows. */
const suspectTables = z
  .array(z.tuple([identifier, suspects]))
  .max(1000)
  .refine((all) => new Map(all).size === all.length, 'expected each table once')
/**
 * `circumstances` is the fingerprint of the data plane's role, datastore and custom plugins; `held` describes
 * the local copy that it already has.
 */
const sponsorTerms = z.object({
  circumstances: z.record(identifier, z.string().max(4096)),
  mode: z.enum(['counted', 'always']),
  held: z
    .object({ cluster: identifier, stamp, isEmpty: z.boolean(), seenAt: z.number().optional() })
    .optional(),
})

export const calls = {
  inspect: z.tuple([]),
  cluster: z.tuple([]),
  schema: z.tuple([]),
  'notes.read': z.tuple([]),
  'notes.other-cluster': z.tuple([]),
  count: z.tuple([z.array(countRequest)]),
  // Reads the manual health overrides of targets.
  marks: z.tuple([]),
  /** See features/cache-invalidation. */
  invalidate: z.tuple([z.object({ hashes: z.array(z.uint32()).max(4096), hasGap: z.boolean() })]),
  'log.fetch': z.tuple([stamp]),
  'log.head': z.tuple([]),
  'log.read': z.tuple([stamp, z.int().positive().nullable()]),
  'log.has-both': z.tuple([stamp, stamp]),
  'log.request-check': z.tuple([identifier]),
  'log.search': z.tuple([eventSearch]),
  /** The last argument lists the tables whose related rows are wanted. */
  'store.find': z.tuple([
    identifier,
    identifier,
    keys,
    z.enum(['primary', 'replica', 'replica-only']),
    z.array(identifier),
  ]),
  'store.page': z.tuple([identifier, page]),
  'store.scan': z.tuple([z.array(identifier).max(1000)]),
  'store.distinct': z.tuple([identifier, identifier]),
  'store.suspects': z.tuple([suspectTables]),
  'store.suspect': z.tuple([identifier, z.guid()]),
  'node.runs': z.tuple([nodeName]),
  'node.row': z.tuple([nodeName]),
  'node.require-writable': z.tuple([]),
  'node.heartbeat': z.tuple([nodeName, position, position]),
  'node.announce': z.tuple([nodeName, position, z.object({ proxies: z.boolean(), plugins: strings })]),
  'node.register': z.tuple([identity, position.nullable()]),
  'node.restore': z.tuple([identity, position]),
  'node.leave': z.tuple([nodeName, position, z.enum(['leaving', 'left'])]),
  'node.force-leave': z.tuple([nodeName]),
  // During a Postgres outage, a control plane can "sponsor" a new data plane: admit it and supply its rows.
  'sponsor.offer': z.tuple([sponsorTerms]),
  'sponsor.page': z.tuple([identifier, page.extend({ size: page.shape.size.max(1000) })]),
  'sponsor.accept': z.tuple([sponsorTerms, identity, stamp]),
  'rows.read': z.tuple([identifier, where]),
  'rows.insert': z.tuple([identifier, values]),
  'rows.update': z.tuple([identifier, where, values, z.boolean()]),
  'rows.exchange': z.tuple([identifier, where, identifier, values]),
  'rows.remove': z.tuple([identifier, where]),
}

export type Method = keyof typeof calls
export type Arguments<M extends Method> = z.output<(typeof calls)[M]>

export type Invalidations = Arguments<'invalidate'>[0]

/** `guard` is the fingerprint of the datastore that the data plane has accepted (postgres/gate.ts). */
export const request = z.object({ guard: z.string().max(64).optional(), args: z.array(z.unknown()) })

/**
 * Calls that need no `guard`: `inspect` yields the fingerprint, and the others read no rows from Postgres.
 */
export const callsWithoutFingerprint: ReadonlySet<Method> = new Set([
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

/** Calls that write to Postgres. A lost reply is `OutcomeUnknown`, and the call is never repeated. */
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
