// Reads the error page templates that the `error_template_*` settings point to.
import { readFile, stat } from 'node:fs/promises'
import { codeOf } from '../base/errors.ts'
import { findTemplateError } from '../base/http/error-templates.ts'
import { decodeText } from '../base/text-decoding.ts'
import type { Values } from './settings.ts'

export const templateSettings = [
  ['error_template_json', 'application/json'],
  ['error_template_html', 'text/html'],
  ['error_template_xml', 'application/xml'],
  ['error_template_plain', 'text/plain'],
] as const

/**
 * Limited because each rejected client gets a copy, even during an overload. This size is enough for a page
 * with an inline logo.
 */
const templateKibMax = 256

export interface TemplateFiles {
  /** The usable templates, by media type. */
  readonly texts: Record<string, string>
  readonly faults: { readonly property: (typeof templateSettings)[number][0]; readonly reason: string }[]
}

export async function readTemplateFiles(values: Values): Promise<TemplateFiles> {
  const files: TemplateFiles = { texts: {}, faults: [] }
  for (const [property, type] of templateSettings) {
    const path = values[property]
    if (path === undefined) continue
    const read = await readTemplate(path, type).catch((error) => ({
      reason: codeOf(error) === 'ENOENT' ? 'there is no such file' : 'the file cannot be read',
    }))
    if (typeof read === 'string') files.texts[type] = read
    else files.faults.push({ property, ...read })
  }
  return files
}

async function readTemplate(path: string, type: string): Promise<string | { reason: string }> {
  const stats = await stat(path)
  if (!stats.isFile()) return { reason: 'the path is not a regular file' }
  if (stats.size > templateKibMax * 1024) return { reason: `the file is larger than ${templateKibMax} KiB` }
  const text = decodeText(await readFile(path))
  if (text === undefined) return { reason: 'the file is not UTF-8' }
  const reason = findTemplateError(text, type)
  return reason === undefined ? text : { reason }
}
