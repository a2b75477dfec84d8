// Lists the public members of the plugin interface, by reading its source files as text.
import { readSources, withoutComments } from '../sources.ts'

const interfaceFiles =
  /^src\/plugins\/(api\/(plugin|request|response|host|admin|job)|kit\/(http-client|per-request))\.ts$/

/**
 * Returns the names of the members by their interface or class, for the types that src/index.ts exports and
 * the types that their members refer to. Deprecated members are left out.
 */
export function publicMembers(): Map<string, string[]> {
  const sources = readSources('src')
  const bodies = new Map(
    sources.filter(({ path }) => interfaceFiles.test(path)).flatMap(({ text }) => bodiesOf(text)),
  )
  const members = new Map<string, string[]>()
  const follow = (code: string) => {
    for (const [type] of code.matchAll(/\b[A-Z]\w+/g)) {
      const body = bodies.get(type)
      if (body === undefined || members.has(type)) continue
      members.set(type, namesOf(body))
      follow(body)
    }
  }
  follow(sources.find(({ path }) => path === 'src/index.ts')?.text ?? '')
  return members
}

/**
 * Returns `Type.member` for each member that is undocumented: no chapter mentions both the type and, as code,
 * the member.
 */
export function undocumented(members: ReadonlyMap<string, readonly string[]>, manual: string): string[] {
  const chapters = manual.split(/^## /m).map((chapter) => {
    const spans = chapter.replace(/```.*?```/gs, '').match(/`[^`]+`/g) ?? []
    return new Set(spans.join(' ').match(/\w+/g))
  })
  return [...members].flatMap(([type, names]) =>
    names
      .filter((name) => !chapters.some((words) => words.has(type) && words.has(name)))
      .map((name) => `${type}.${name}`),
  )
}

function bodiesOf(text: string): [type: string, body: string][] {
  const current = withoutComments(text.replace(/^ {2}\/\*\* @deprecated .*\n.*\n/gm, ''))
  const declarations = current.matchAll(/^export (?:interface|class) (\w+)[^\n]*\{\n(.*?)^\}/gms)
  return [...declarations].map(([, type = '', body = '']) => [type, body])
}

function namesOf(body: string): string[] {
  const members = body.matchAll(/^ {2}(?:readonly |async )?(?!constructor)(\w+)\??[:(<]/gm)
  return [...members].map(([, name = '']) => name)
}
