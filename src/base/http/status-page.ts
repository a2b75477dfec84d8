// The page that nginx, and so Kong, sends for a status that has no custom body.
import { http } from './http.ts'

export function statusPage(status: number) {
  const title = `${status} ${http.STATUS_CODES[status]}`
  return {
    status,
    body: `<html>\r\n<head><title>${title}</title></head>\r\n<body>\r\n<center><h1>${title}</h1></center>\r\n</body>\r\n</html>\r\n`,
    headers: { 'Content-Type': status > 302 ? 'text/html; charset=UTF-8' : 'text/html' },
  }
}
