// Services read different spellings as the same name. Two names are such spellings if they fold alike.

/** Go and ASP.NET ignore the case of JSON keys. Go also reads `ſ` as `s`, hence both steps. */
export function foldKey(name: string): string {
  return name.toUpperCase().toLowerCase()
}

/**
 * Ignores case (ASP.NET), reads `.` or a space as `_`, and ends the name at a NUL (PHP). `a[b]` becomes
 * `a[b[`, which starts with the result for `a`.
 */
export function foldParameter(name: string): string {
  const folded = foldKey(name.trim()).replace(/[. ]/g, '_')
  return `${folded}[`.replace(/[[\]\0]+/g, '[').replace(/^\[(?=.)/s, '')
}
