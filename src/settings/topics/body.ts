// Declares the settings for request and response bodies: their size, compression and buffering.
import type { Setting } from '../setting.ts'

export const bodySettings = {
  'proxy.body_max': {
    type: 'number',
    default: 0,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    guard: true,
    help: 'Maximum size of a request body. Larger ones receive a 413. 0 means no limit.',
  },
  'proxy.gzip': {
    type: 'boolean',
    default: false,
    reload: true,
    help:
      'Compresses responses with gzip, except those handled by the ' +
      '[compression](plugins/compression.md#for-a-whole-node) plugin.',
  },
  'proxy.gzip_types': {
    type: 'list',
    default: [],
    items: 'media-type',
    reload: true,
    help: 'Media types that `proxy.gzip` compresses in addition to `text/html`. Use `*` to match all types.',
  },
  'proxy.gzip_min_length': {
    type: 'number',
    default: 20,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    help: 'Smallest `Content-Length` that `proxy.gzip` compresses.',
  },
  'proxy.gzip_comp_level': {
    type: 'number',
    default: 1,
    minimum: 1,
    maximum: 9,
    reload: true,
    help: 'Compression level for `proxy.gzip`. Higher levels produce smaller responses but take longer.',
  },
  'proxy.gzip_vary': {
    type: 'boolean',
    default: true,
    reload: true,
    help:
      'Adds `Vary: Accept-Encoding` when `proxy.gzip` is used. Without this header, a cache may serve ' +
      'a gzipped response to a client that cannot decode it.',
  },
  'proxy.gzip_proxied': {
    type: 'list',
    default: ['off'],
    items: 'gzip-condition',
    reload: true,
    help:
      'Controls whether `proxy.gzip` applies to requests that came through another proxy, as indicated ' +
      'by the `Via` header: never (`off`), always (`any`), if the request has an `Authorization` ' +
      'header (`auth`), or if the response is `expired`, `no-cache`, `no-store` or `private`, or has ' +
      '`no_last_modified` or `no_etag`.',
  },
  'proxy.gzip_http10': {
    type: 'boolean',
    default: false,
    reload: true,
    help: 'Also applies `proxy.gzip` to HTTP/1.0 requests.',
  },
  'proxy.held_body_max': {
    type: 'number',
    default: 8 * 1024 * 1024,
    unit: 'bytes',
    minimum: 0,
    reload: true,
    guard: true,
    help:
      'Maximum size of a body that is [buffered](proxying.md#are-bodies-buffered) in memory. If a ' +
      'plugin needs a larger body, the client receives a 413 (for a request body) or a 502 (for a ' +
      'response body).',
  },
  'proxy.body_budget': {
    type: 'number',
    defaultText:
      "a quarter of the memory above 384 MiB (within the container's limit), divided by `workers`; at " +
      'least 16 MiB',
    unit: 'bytes',
    minimum: 0,
    help:
      'Total memory that each worker can use for [buffered bodies](overload.md#bodies-in-memory). Once ' +
      'it is used up, bodies are written to disk. If a plugin needs the body, the request waits ' +
      'or receives a 503.',
  },
  'proxy.body_disk_budget': {
    type: 'number',
    defaultText: 'the free disk space, minus a reserve',
    unit: 'bytes',
    minimum: 0,
    help:
      'Disk space in `working_dir` that each worker can use for [bodies that do not fit in ' +
      'memory](overload.md#bodies-on-disk). Once it is used up, uploads without a `Content-Length` ' +
      'receive a 503; a single upload that exceeds the whole budget is forwarded in chunks. Other ' +
      'uploads and responses can use a fifth of the space, and are streamed beyond that. Set it to 0 ' +
      'to never write bodies to disk.',
  },
} as const satisfies Record<string, Setting>
