// Serves the manual (src/build/manual) at /manual/. It holds no data of the gateway, and is served before
// tokens are checked. Each file is streamed from disk when it is requested, so the node keeps none in memory.
import { open, stat } from 'node:fs/promises'
import { extname } from 'node:path'
import { finished } from 'node:stream'
import type { Context, Middleware } from 'koa'
import { AdminError } from './errors.ts'

const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')

/** No segment is empty, is encoded or begins with a dot, so such a path cannot leave the directory. */
const plainPath = /^\w[\w.-]*(\/\w[\w.-]*)*$/

export function isManualPath(path: string): boolean {
  return path === '/manual' || path.startsWith('/manual/')
}

export function serveManual(folder: URL, version: string): Middleware {
  return (ctx, next) => {
    if (!isManualPath(ctx.path) || !['GET', 'HEAD'].includes(ctx.method)) return next()
    // The location is relative, since a reverse proxy may put the Admin API below a path.
    if (ctx.path === '/manual') return ctx.redirect('manual/')
    return sendFile(ctx, folder, ctx.path.slice('/manual/'.length) || 'index.html', version)
  }
}

async function sendFile(ctx: Context, folder: URL, path: string, version: string): Promise<void> {
  const found = plainPath.test(path) ? await stat(new URL(path, folder)).catch(() => undefined) : undefined
  if (!found?.isFile()) throw pageMissing(path)
  ctx.set({
    'Content-Security-Policy': policy,
    'X-Content-Type-Options': 'nosniff',
    'Referrer-Policy': 'same-origin',
    'Cache-Control': 'no-cache',
    // Packages and reproducible images give the files of all versions the same `mtime`.
    ETag: `W/"${version}-${found.size}-${found.mtimeMs}"`,
  })
  ctx.status = 200
  ctx.type = extname(path)
  ctx.length = found.size
  if (ctx.fresh) ctx.status = 304
  if (ctx.status === 304 || ctx.method === 'HEAD') return
  // Koa does not listen to a stream whose client has disconnected, so a failure to open must be thrown here.
  const file = await open(new URL(path, folder))
  const stream = file.createReadStream()
  // A pipelined response that is queued behind another one gets no event when the client disconnects, so
  // watch the request instead.
  finished(ctx.req, () => stream.destroy())
  ctx.body = stream
}

function pageMissing(path: string): AdminError {
  return path === 'index.html'
    ? new AdminError(404, 'The manual is not built: run "npm run setup" in this checkout')
    : new AdminError(404, 'This page is not in the manual. The table of contents is at /manual/')
}
