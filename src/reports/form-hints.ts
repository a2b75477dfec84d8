// The facts from the declarations that forms need, and that Kong's schema documents have no place for.
// Members are only ever added.

export type FormHint = {
  readonly purpose?: string
  readonly group?: string
  /** The paths of the fields that a form shows at once, such as `config.minute`. */
  readonly usual_fields?: readonly string[]
  readonly fields_without_effect: readonly string[]
}

/** Both members are keyed by the names that `/schemas` has. */
export type FormHints = {
  readonly entities: Readonly<Record<string, FormHint>>
  readonly plugins: Readonly<Record<string, FormHint>>
}
