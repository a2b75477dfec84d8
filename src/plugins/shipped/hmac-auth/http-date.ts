// Parses HTTP dates: the standard format and the two obsolete ones that recipients must accept (RFC 9110,
// 5.6.7). Like nginx, it also accepts the forms that the libraries of Go, Python and Java write.

const month = '(?<month>[A-Z][A-Za-zä]{2})'
const time = '(?<time>\\d\\d:\\d\\d:\\d\\d)'
/** Matches a weekday name in any language. */
const weekday = '[^ ,]*'
/** A date without a zone is in UTC. The names of other zones are ambiguous. */
const zone =
  '(?:\\.\\d+)? *(?:(?:Etc/)?(?:GMT|UTC?)|gmt|utc|Z|Coordinated Universal Time)?(?:(?<sign>[+-])(?<hours>\\d\\d|0)(?::?(?<minutes>\\d\\d))?)?(?: \\(?(?:GMT|UTC)\\)?)?'

const forms = [
  new RegExp(`^${weekday}, *(?<day>\\d\\d?) ${month} (?<year>\\d{4}) ${time}${zone}$`),
  new RegExp(`^${weekday}, *(?<day>\\d\\d)-${month}-(?<year>\\d\\d) ${time}${zone}$`),
  new RegExp(`^${weekday} ${month}  ?(?<day>\\d\\d?) ${time} (?<year>\\d{4})${zone}$`),
]

/**
 * Java writes month names in the machine's language. nginx reads only the first letters, so it happens to
 * accept these names.
 */
const englishMonths: Readonly<Record<string, string>> = {
  Mär: 'Mar',
  Mai: 'May',
  Mei: 'May',
  Agu: 'Aug',
  Okt: 'Oct',
  Des: 'Dec',
  Dez: 'Dec',
}

/**
 * Returns milliseconds since 1970, or undefined for an invalid date. The day of the week is not checked.
 * Unlike nginx, it applies an offset: otherwise a request could be replayed hours after it was signed.
 *
 * @param now  milliseconds since 1970; a two-digit year is at most 50 years later
 */
export function parseHttpDate(text: string, now: number): number | undefined {
  const parts = forms.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined)
  if (!parts) return undefined
  const { day = '', month = '', year = '', time, sign, hours = 0, minutes = 0 } = parts
  const fullYear = year.length === 2 ? yearOf(Number(year), now) : year
  const name = month.slice(0, 1) + month.slice(1).toLowerCase()
  const standard = `${day.padStart(2, '0')} ${englishMonths[name] ?? name} ${fullYear} ${time} GMT`
  const date = new Date(standard)
  const offsetMs = (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes))
  // `Date` turns 31 February into 3 March.
  return date.toUTCString().endsWith(standard) ? date.getTime() - offsetMs : undefined
}

function yearOf(digits: number, now: number): number {
  const thisYear = new Date(now).getUTCFullYear()
  const year = thisYear - (thisYear % 100) + digits
  return year > thisYear + 50 ? year - 100 : year
}
