// Error messages in the formats of Kong 3's templates.

/** Escapes the message, and inserts it with the id of the request. */
const templates: Readonly<Record<string, (message: string, id: string) => string>> = {
  'application/json': (message, id) =>
    `{\n  "message":${JSON.stringify(message)},\n  "request_id":"${id}"\n}`,
  'text/plain': plainMessage,
  'text/html': (message, id) => `<!doctype html>
<html>
  <head>
    <meta charset="utf-8">
    <title>Error</title>
  </head>
  <body>
    <h1>Error</h1>
    <p>${escapeMarkup(message)}.</p>
    <p>request_id: ${id}</p>
  </body>
</html>
`,
  'application/xml': (message, id) => `<?xml version="1.0" encoding="UTF-8"?>
<error>
  <message>${escapeMarkup(message)}</message>
  <requestid>${id}</requestid>
</error>
`,
}

export function plainMessage(message: string, id: string): string {
  return `${message}\nrequest_id: ${id}\n`
}

function escapeMarkup(text: string): string {
  return text.replace(/[<>&]/g, (char) => `&#${char.charCodeAt(0)};`)
}

/** Returns the known type with the highest weight; among equals, the first. */
export function preferredType(accept: string): string {
  let preferred = ''
  let highest = 0
  for (const part of accept.split(',')) {
    const [type = '', ...parameters] = part.split(';').map((text) => text.trim())
    const weight = Number(parameters.find((text) => text.startsWith('q='))?.slice(2) ?? 1)
    if (weight > highest) [preferred, highest] = [type, weight]
  }
  if (preferred === 'text/*') return 'text/plain'
  if (preferred === 'application/grpc') return preferred
  return Object.hasOwn(templates, preferred) ? preferred : 'application/json'
}

/** @param type  as `preferredType` returns it; gRPC has no template, and gets JSON */
export function formatError(type: string, message: string, id: string): { body: string; type: string } {
  const template = templates[type]
  if (!template) return formatError('application/json', message, id)
  return { body: template(message, id), type: `${type}; charset=utf-8` }
}
