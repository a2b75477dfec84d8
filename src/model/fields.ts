// The builder functions and common fields with which entities declare their field tables.

import { headerName, path, serverName, tag, withoutPartialReference } from './checks/formats.ts'
import { Fault } from './fault.ts'
import { LuaPattern } from './regex/lua-pattern.ts'
import type { Constraints, EntityCheck, Field, Fields, FieldType } from './schema.ts'

/** Rejects the members of `Given` that `Known` lacks, which a plain `extends Known` lets pass. */
type Only<Known, Given> = Known & { readonly [Name in Exclude<keyof Given, keyof Known>]: never }

type Attributes = Omit<Field, 'type'>

/** The type constraint for the attributes that a builder takes. */
export type KnownAttributes<Given> = Only<Attributes, Given>

/** The type constraint for the fields of a record. */
export type KnownFields<Table> = Fields & { readonly [Name in keyof Table]: Only<Field, Table[Name]> }

/** The default of `Given`. It types the parameters of these functions, and does not constrain the values. */
type Callbacks = Pick<Attributes, 'format' | 'check' | 'warn' | 'redact' | 'generate'>

/** A field whose literal types stay known, for `ValuesOf`. */
type BuiltField<Type extends FieldType, Given> = NoInfer<{ readonly type: Type } & Given>

export const required = { required: true } as const
export const optional = { required: false } as const

/** Adds a field's help text, which must make sense without that of neighboring fields. */
export function described<const Plain extends Only<Field, Plain>>(
  field: Plain,
  description: string,
): NoInfer<Plain> {
  return { ...field, description }
}

/**
 * Marks a field that exists only so that Kong's configurations are accepted, and adds its help text.
 * @param reason  a clause without a full stop
 */
export function withoutEffect<const Plain extends Only<Field, Plain>>(
  field: Plain,
  reason: string,
): NoInfer<Plain> {
  return { ...field, description: `Has no effect: ${reason}.`, isWithoutEffect: true }
}

/** Marks a field of a record that a released version lacks; added-fields.ts explains why. */
export function added<const Plain extends Only<Field, Plain>>(field: Plain): NoInfer<Plain> {
  return { ...field, isAdded: true }
}

export function text<const Given extends KnownAttributes<Given> = Callbacks>(
  attributes = {} as Given,
): BuiltField<'string', Given> {
  return { type: 'string', ...attributes }
}

export function integer<const Given extends KnownAttributes<Given> = Callbacks>(
  min: number,
  max: number,
  attributes = {} as Given,
): BuiltField<'integer', Given> {
  return { type: 'integer', between: [min, max], ...attributes }
}

export function number<const Given extends KnownAttributes<Given> = Callbacks>(
  min: number,
  max: number,
  attributes = {} as Given,
): BuiltField<'number', Given> {
  return { type: 'number', between: [min, max], ...attributes }
}

/** A boolean that is never null. */
export function flag(defaultValue: boolean) {
  return { type: 'boolean', required: true, default: defaultValue } as const
}

export function list<
  const Elements extends Only<Field, Elements>,
  const Given extends KnownAttributes<Given> = Callbacks,
>(
  elements: Elements,
  attributes = {} as Given,
): BuiltField<'array', Given & { readonly elements: Elements }> {
  return { type: 'array', elements, ...attributes }
}

export function set<
  const Elements extends Only<Field, Elements>,
  const Given extends KnownAttributes<Given> = Callbacks,
>(elements: Elements, attributes = {} as Given): BuiltField<'set', Given & { readonly elements: Elements }> {
  return { type: 'set', elements, ...attributes }
}

export function record<
  const Inner extends KnownFields<Inner>,
  const Given extends KnownAttributes<Given> = Callbacks,
>(
  fields: Inner,
  attributes = {} as Given,
): BuiltField<'record', Given & { readonly required: true; readonly fields: Inner }> {
  return { type: 'record', required: true, fields, ...attributes }
}

/** A reference to a row of another entity. */
export function to<const Given extends KnownAttributes<Given> = Callbacks>(
  reference: string,
  attributes = {} as Given,
): BuiltField<'foreign', Given> {
  return { type: 'foreign', reference, ...attributes }
}

/** The fields that all entities have. */
export const identity = {
  id: described(text({ auto: true, uuid: true }), "The entity's UUID. Troop generates one if it is not set."),
  created_at: described(
    { type: 'integer', auto: true, timestamp: true },
    'When the entity was created, as Unix time in seconds.',
  ),
  updated_at: described(
    { type: 'integer', auto: true, timestamp: true },
    'When the entity was last written, as Unix time in seconds.',
  ),
  tags: described(
    set(text({ required: true, format: tag })),
    'Labels that you can use to select the entity in lists and configuration files.',
  ),
} satisfies Fields

const { updated_at: _, ...unchanging } = identity

/** The fields of all entities that belong to a consumer. */
export const credential: Fields = {
  ...unchanging,
  consumer: described(
    to('consumers', { ...required, on_delete: 'cascade' }),
    'The consumer that this entity belongs to.',
  ),
}

/** The secret with which a consumer signs. */
export const sharedSecret = text({ auto: true, referenceable: true, format: withoutPartialReference })

const { tags: __, ...untagged } = unchanging

/** Common fields of entities that plugins issue, such as tokens. */
export const issued: Fields = untagged

export const httpProtocols = ['grpc', 'grpcs', 'http', 'https'] as const

export const streamProtocols = ['tcp', 'tls', 'tls_passthrough', 'udp'] as const

export const protocols = [...httpProtocols, ...streamProtocols] as const

export function isStreamProtocol(protocol: unknown): boolean {
  return streamProtocols.some((one) => one === protocol)
}

export const sni = text({ format: serverName })

export const noEmptySegments = { pattern: new LuaPattern('//'), fault: new Fault('empty-segments') }

/** The path of a request to an upstream. */
export function upstreamPath<const Given extends KnownAttributes<Given> = Callbacks>(
  attributes = {} as Given,
): BuiltField<'string', Given> {
  return { type: 'string', starts_with: '/', match_none: [noEmptySegments], format: path, ...attributes }
}

export const header = text({ format: headerName })

/** A map from header names to lists of values. */
export function headers(keys: Field, attributes: Omit<Attributes, 'values'> = {}) {
  return { type: 'map', keys, values: list(text()), ...attributes } as const
}

export function when(
  if_field: string,
  if_match: Constraints,
  then_field: string,
  then_match: Constraints,
): EntityCheck {
  return { conditional: { if_field, if_match, then_field, then_match } }
}

/** The fields for plugins that run before the consumer is known, and so cannot be scoped to one. */
export const notForConsumers = { consumer: to('consumers', { eq: null }) }
