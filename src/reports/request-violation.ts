// The validation result of request-validator and oas-validation. Its strings come from the OpenAPI document
// or JSON Schema and never from the request, so reports and logs may contain them.

/** `operation` means a path or method that the document lacks. */
export type RequestPart = 'operation' | 'path' | 'query' | 'header' | 'cookie' | 'body'

export interface RequestViolation {
  readonly part: RequestPart
  /** A message such as `body /amount must be an integer`, with `*` in place of each array index. */
  readonly rule: string
}

export interface ValidationResult {
  readonly plugin: string
  /** Such as `POST /payments/{id}`. Null for request-validator, and if no operation matches. */
  readonly operation: string | null
  /** Undefined if the request is valid, or as long as the plugin waits for the body. */
  readonly violation?: RequestViolation
}
