// Serves the Admin UI (src/admin/ui) to browsers as a single document, so it needs no other URL and works
// under any reverse proxy path. It contains no data, and is served before tokens are checked.
import { hash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import type { Context, Middleware } from 'koa'
import { codeOf } from '../../base/errors.ts'
import { AdminError } from './errors.ts'

interface PageDocument {
  readonly html: string
  readonly compressed: Buffer
  readonly policy: string
  readonly tag: string
}

/** @param folder  contains page.js and page.css, which are read at the first request */
export function servePage(folder: URL): Middleware {
  let document: PageDocument | undefined
  return async (ctx, next) => {
    if (ctx.path !== '/') return next()
    ctx.vary('Accept')
    if (!isBrowser(ctx)) return next()
    document ??= await readDocument(folder)
    ctx.vary('Accept-Encoding')
    ctx.set({
      'Content-Security-Policy': document.policy,
      'X-Content-Type-Options': 'nosniff',
      'Referrer-Policy': 'same-origin',
      'Cache-Control': 'no-cache',
      ETag: document.tag,
    })
    ctx.status = 200
    ctx.type = 'html'
    const isCompressed = ctx.acceptsEncodings('gzip', 'identity') === 'gzip'
    if (ctx.fresh) ctx.status = 304
    else ctx.body = isCompressed ? document.compressed : document.html
    if (isCompressed) ctx.set('Content-Encoding', 'gzip')
  }
}

/** `Accept: text/html` alone does not identify a browser: Java's HttpURLConnection lists it first. */
function isBrowser(ctx: Context): boolean {
  return (
    ['GET', 'HEAD'].includes(ctx.method) && /^text\/html, ?application\/xhtml\+xml/.test(ctx.get('Accept'))
  )
}

const icon =
  "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><path stroke='#3d6fdb' stroke-width='2' d='M2 3h13M5 8h10M8 13h7'/></svg>"

async function readDocument(folder: URL): Promise<PageDocument> {
  const [script, style] = await Promise.all([readPart(folder, 'page.js'), readPart(folder, 'page.css')])
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Troop</title>
<link rel="icon" href="data:image/svg+xml,${encodeURIComponent(icon)}">
<style>${style}</style>
<body><noscript>This page needs JavaScript. Other clients get JSON at this address.</noscript>
<script>${script}</script>
`
  const sourceOf = (text: string) => `'sha256-${hash('sha256', text, 'base64')}'`
  const policy = [
    "default-src 'none'",
    `script-src ${sourceOf(script)}`,
    `style-src ${sourceOf(style)}`,
    "connect-src 'self'",
    'img-src data:',
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
  ].join('; ')
  return {
    html,
    compressed: await promisify(gzip)(html),
    policy,
    tag: `W/"${hash('sha256', html).slice(0, 32)}"`,
  }
}

async function readPart(folder: URL, name: string): Promise<string> {
  try {
    return await readFile(new URL(name, folder), 'utf8')
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error
    throw new AdminError(404, 'The page is not built: run "npm run setup" in this checkout')
  }
}
