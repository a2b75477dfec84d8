import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { describeSchema } from '../../../src/kong08/admin/field-document.ts'
import { toReply } from '../../../src/kong08/admin/row-reply.ts'
import { api } from '../../../src/kong08/entities/api.ts'
import { consumer } from '../../../src/model/tables/consumer.ts'
import { commonFields, type Table } from '../../../src/model/tables/define.ts'
import { ValidationError } from '../../../src/model/tables/errors.ts'
import { validate } from '../../../src/model/tables/validate.ts'

function check(entity: Table, input: JsonObject): JsonObject {
  try {
    return validate(entity, input, { mode: 'create' }, systemRandom)
  } catch (error) {
    if (error instanceof ValidationError) return error.errors as JsonObject
    throw error
  }
}

const withUrl = (input: JsonObject) => check(api, { upstream_url: 'http://mockbin.com', ...input })

describe('api entity', () => {
  it('accepts hosts of at least two labels, the last of two characters or more', () => {
    for (const host of [
      'mockbin.com',
      'a-b.c_d.example',
      'Mixed.Case.COM',
      '10.0.0.12',
      'x.y9',
      '_srv.a.com',
      'orders',
      '192.0.2.5',
      'shop.xn--zckzah',
    ]) {
      expect(withUrl({ request_host: host }).request_host).to.equal(host)
    }
    const refused = [
      'a..com',
      '.a.com',
      'a.com.',
      '-a.com',
      'a-.com',
      'a.com-',
      'a b.com',
      '/httpbin',
      'a.com:80',
      'ä.com',
    ]
    for (const host of refused) {
      expect(withUrl({ request_host: host }), host).to.deep.equal({ request_host: `Invalid value: ${host}` })
    }
  })

  it('accepts one wildcard, at either end', () => {
    for (const host of ['*.wildcard.com', 'wildcard.*', '*.com', 'a.b.*']) {
      expect(withUrl({ request_host: host }).request_host).to.equal(host)
    }
    for (const host of ['*', '*.', '.*', 'a.*.com', 'a*.com', '*a.com', 'a.com*']) {
      expect(withUrl({ request_host: host }), host).to.deep.equal({
        request_host: `Invalid wildcard placement: ${host}`,
      })
    }
    for (const host of ['*.*', '*.a.*', '**.com']) {
      expect(withUrl({ request_host: host })).to.deep.equal({
        request_host: `Only one wildcard is allowed: ${host}`,
      })
    }
  })

  it('checks the labels beside a wildcard', () => {
    for (const host of ['*.a b', '*.-a.com', 'a..*', '/x.*']) {
      expect(withUrl({ request_host: host })).to.deep.equal({ request_host: `Invalid value: ${host}` })
    }
  })

  it('accepts paths of plain characters and drops the slash at their end', () => {
    const taken = { '/': '/', '/a': '/a', '/a/': '/a', '/a/b.c_d-e~f/': '/a/b.c_d-e~f' }
    for (const [path, kept] of Object.entries(taken))
      expect(withUrl({ request_path: path }).request_path).to.equal(kept)
    const refused = {
      a: "must be prefixed with slash: 'a'",
      '//': "invalid: '//'",
      '/a//b': "invalid: '/a//b'",
      '/a b': "must only contain alphanumeric and '., -, _, ~, /' characters",
      '/%20': "must only contain alphanumeric and '., -, _, ~, /' characters",
    }
    for (const [path, text] of Object.entries(refused)) {
      expect(withUrl({ request_path: path })).to.deep.equal({ request_path: text })
    }
  })

  it('derives the name from the host, else from the path as given', () => {
    const names = (input: JsonObject) => withUrl(input).name
    expect(names({ request_host: 'mockbin.com', request_path: '/x' })).to.equal('mockbin.com')
    expect(names({ request_host: '*.foo.com' })).to.equal('-.foo.com')
    expect(names({ request_path: '/mockbin/status' })).to.equal('mockbin-status')
    expect(names({ request_path: '/a/' })).to.equal('a-')
    expect(names({ request_path: '/' })).to.equal('')
    expect(names({ name: '', request_host: 'mockbin.com' })).to.equal('mockbin.com')
  })

  it('rejects names with other characters', () => {
    for (const name of ['a b', 'a/b', 'ä', 'a@b']) {
      expect(withUrl({ name, request_path: '/a' })).to.deep.equal({
        name: "name must only contain alphanumeric and '., -, _, ~' characters",
      })
    }
  })

  it('accepts http and https upstreams in any case', () => {
    for (const url of ['http://a.com', 'HTTPS://a.com/b', 'http://127.0.0.1:8080', 'http://[::1]/']) {
      expect(withUrl({ request_path: '/a', upstream_url: url }).upstream_url).to.equal(url)
    }
    expect(withUrl({ request_path: '/a', upstream_url: 'ftp://a.com' })).to.deep.equal({
      upstream_url: 'Supported protocols are HTTP and HTTPS',
    })
    for (const url of ['a.com', 'http://a.com:', 'http:///x', 'http://a.com:0', 'http://ü.com']) {
      expect(withUrl({ request_path: '/a', upstream_url: url }), url).to.deep.equal({
        upstream_url: 'upstream_url is not a url',
      })
    }
  })

  it('accepts gRPC upstreams without path and query', () => {
    for (const url of ['grpc://a.com:50051', 'GRPCS://a.com', 'grpc://a.com/']) {
      expect(withUrl({ request_path: '/a', upstream_url: url }).upstream_url).to.equal(url)
    }
    for (const url of ['grpc://a.com/b', 'grpcs://a.com?b']) {
      expect(withUrl({ request_path: '/a', upstream_url: url }), url).to.deep.equal({
        upstream_url: `a gRPC upstream_url must be a host and port, without a path or query: ${url}`,
      })
    }
  })

  it('requires a host or a path that is not blank', () => {
    const text = "At least a 'request_host' or a 'request_path' must be specified"
    expect(withUrl({ request_host: '', request_path: ' ' })).to.deep.equal({
      request_host: text,
      request_path: text,
    })
  })

  it('checks that host or path is set only if both are valid', () => {
    expect(withUrl({ request_host: false })).to.deep.equal({ request_host: 'request_host is not a string' })
  })
})

describe('consumer entity', () => {
  it('requires a username or a custom_id', () => {
    const text = "At least a 'custom_id' or a 'username' must be specified"
    expect(check(consumer, {})).to.deep.equal({ username: text, custom_id: text })
    expect(check(consumer, { custom_id: 'x' })).to.deep.equal({ username: null, custom_id: 'x' })
  })
})

describe('toReply', () => {
  it('returns attributes in the order of the entity, without unset ones', () => {
    const row = { custom_id: null, username: 'bob', id: 'x', created_at: 1000, stray: 1 }
    expect(JSON.stringify(toReply(consumer, row))).to.equal('{"id":"x","created_at":1000,"username":"bob"}')
  })
})

describe('describeSchema', () => {
  it('writes "function" for functions and does not modify the fields', () => {
    const make = () => ['apikey']
    const fields = {
      ...commonFields,
      names: { type: 'array', required: true, default: make, check: () => undefined },
      kind: { type: 'string', enum: ['a'], pattern: /^a$/, immutable: true, default: 'a' },
      add: { type: 'table', fields: { headers: { type: 'array' } } },
      limits: { type: 'table', each: { minute: { type: 'number' } } },
    } as const
    expect(describeSchema(fields)).to.deep.equal({
      id: { type: 'id' },
      created_at: { type: 'timestamp' },
      names: { type: 'array', required: true, default: 'function', func: 'function' },
      kind: { type: 'string', enum: ['a'], regex: '^a$', immutable: true, default: 'a' },
      add: { type: 'table', schema: { fields: { headers: { type: 'array' } } } },
      limits: { type: 'table', schema: { flexible: true, fields: { minute: { type: 'number' } } } },
    })
    expect(fields.names.default).to.equal(make)
  })
})
