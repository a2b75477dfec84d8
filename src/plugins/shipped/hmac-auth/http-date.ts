// Parses HTTP dates: the standard format and the two obsolete ones that recipients must accept (RFC 9110,
// 5.6.7).

const month = '(?<month>[A-Z][a-z]{2})'
const time = '(?<time>\\d\\d:\\d\\d:\\d\\d)'
const short = '(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)'
const long = '(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day'

const forms = [
  new RegExp(`^${short}, (?<day>\\d\\d) ${month} (?<year>\\d{4}) ${time} GMT$`),
  new RegExp(`^${long}, (?<day>\\d\\d)-${month}-(?<year>\\d\\d) ${time} GMT$`),
  new RegExp(`^${short} ${month} (?<day>[ \\d]\\d) ${time} (?<year>\\d{4})$`),
]

/**
 * Returns milliseconds since 1970, or undefined for an invalid date. The day of the week is not checked.
 *
 * @param now  milliseconds since 1970; a two-digit year is at most 50 years later
 */
export function parseHttpDate(text: string, now: number): number | undefined {
  const parts = forms.map((form) => form.exec(text)?.groups).find((groups) => groups !== undefined)
  if (!parts) return undefined
  const { day = '', month, year = '', time } = parts
  const wholeYear = year.length === 2 ? yearOf(Number(year), now) : year
  const standard = `${day.replace(' ', '0')} ${month} ${wholeYear} ${time} GMT`
  const date = new Date(standard)
  // `Date` turns 31 February into 3 March.
  return date.toUTCString().endsWith(standard) ? date.getTime() : undefined
}

function yearOf(digits: number, now: number): number {
  const thisYear = new Date(now).getUTCFullYear()
  const year = thisYear - (thisYear % 100) + digits
  return year > thisYear + 50 ? year - 100 : year
}
