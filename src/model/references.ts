// The lookups of other rows that validation needs from the datastore.

export interface References {
  /** The id of the row of `entity` whose unique `field` is `value`. */
  idOf(entity: string, field: string, value: string): Promise<string | undefined>
  /** The protocols of each route of a service. */
  protocolsOfService(id: string): Promise<readonly (readonly string[])[]>
  /** Undefined where the route does not exist. */
  protocolsOfRoute(id: string): Promise<readonly string[] | undefined>
}
