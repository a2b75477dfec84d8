// Reduces the words of the manual and of a query to the terms that the search compares.

/** A name such as `proxy.retry_on` is one word. */
export const wordPattern = /[\p{L}\p{N}]+(?:[_.-][\p{L}\p{N}]+)*/gu

/** These spellings differ in where a word ends, so they are unified before the text is split. */
const spellings: readonly (readonly [RegExp, string])[] = [
  [/\bdb[ -]?less\b/gi, 'declarative'],
  [/\bhttp\/2/gi, 'http2'],
  [/\broll back\b/gi, 'rollback'],
  [/\btime[ds]? out\b/gi, 'timeout'],
  [/\bratelimit/gi, 'rate limit'],
  [/\b(?:ca|do|does|is|wo)n['’]t\b/gi, 'not'],
]

/** Every word in a group, in any of its forms, is treated as the group's first word. */
const synonyms = new Map(
  `allowlist whitelist, authentication auth authenticate, blocklist blacklist denylist, certificate cert,
  config configuration conf, custom customize, database db datastore, datacenter region, delete remove,
  environment env, execution execute, expire expiration expiry, go golang, host hostname,
  intermittent intermittently occasional occasionally random randomly sometimes sporadic,
  kubernetes k8s, large big huge, limit throttle, log logging, mtls mutual, multiple multi several,
  parameter param, postgres postgresql pg, regex regexp, resolve resolution, rotate rotation, start startup,
  tls ssl, ui gui konga, upstream backend, url uri`
    .split(',')
    .map((group) => group.trim().split(' ').map(stemOf))
    .flatMap((stems) => stems.map((stem) => [stem, stems[0]] as const)),
)

const fillers = new Set(
  wordsOf(`a about after an and any are as at be been but by can could did do does for from getting has
  have how i if in is it its me my need of on or our please possible s should so some still than that the
  there this to use using was way we what when where which while why will with would you your`),
)

/** Noise words appear in search queries on any subject, so they count for less in the ranking. */
export const noise = new Set(
  wordsOf(`add always api bug cannot config configure correctly enable example feature gateway get issue kong
  nginx no not problem properly question set support troop unable work`).flatMap(termsOf),
)

export function wordsOf(text: string): string[] {
  return spellings.reduce((text, [from, to]) => text.replace(from, to), text).match(wordPattern) ?? []
}

/** A name is indexed both in full and by its parts, and "caching" finds "caches". */
export function termsOf(word: string): string[] {
  const lowerCased = word.toLowerCase()
  return [...new Set([lowerCased, ...lowerCased.split(/[_.-]/)])]
    .filter((term) => !fillers.has(term))
    .map(stemOf)
    .map((stem) => synonyms.get(stem) ?? stem)
}

function stemOf(word: string): string {
  return word.replace(/ie[sd]$/, 'y').replace(/(?<=.{3})(ing|e[sd]?|(?<!s|http)s)$/, '')
}
