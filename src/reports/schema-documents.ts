// The plugin fields that hold an OpenAPI document or a schema. Such a value can be megabytes long, so plans,
// lists and the history show its size instead.

const documentPaths = ['config.api_spec', 'config.body_schema']

/** @param path  the field's dotted path, such as `config.api_spec` */
export function holdsDocument(path: string): boolean {
  return documentPaths.includes(path)
}

export function documentBytes(text: string): number {
  return new TextEncoder().encode(text).length
}

/** Returns a string such as `812 bytes` or `1,204 KiB`. */
export function formatSize(bytes: number): string {
  const [count, unit] = bytes < 10 * 1024 ? [bytes, 'bytes'] : [Math.round(bytes / 1024), 'KiB']
  return `${count.toLocaleString('en-US')} ${unit}`
}
