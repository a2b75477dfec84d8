/**
 * The changes since the last release that older nodes may ignore, because they then neither admit more
 * requests nor fail. A key is the name that `npm run check` reports, and its value says what older nodes do.
 * Without the `[name]`, a key covers all plugins. To declare a combination, join its parts with ` + `.
 *
 * @example { 'plugins[tcp-log].config.batch_size': 'They send each record by itself.' }
 * @see docs/internals/contributing.md "Add a field"
 */
export const ignorableChanges: Readonly<Record<string, string>> = {
  'oauth2_tokens.refresh_scope': 'A refresh through them keeps the narrower scope.',
}
