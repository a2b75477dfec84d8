// Requests that clients commonly send to the services. Their URLs are relative to /api.
import type { Json, JsonObject } from '../../../src/base/json.ts'
import type { PythonRequest } from './comparison.ts'
import type { Framework } from './framework-service.ts'
import type { RejectionClass } from './rejection-classes.ts'

/** Requests by their description. A framework's entry is false if the request does not apply to it. */
export type Requests = Readonly<Record<string, PythonRequest | false>>

/** The service accepts these, and so must the gateway. */
export function validRequests(framework: Framework): Requests {
  const { list, post, book, path } = requestsFor(framework)
  const isDjango = framework === 'django'
  const isSpring = framework === 'spring'
  return {
    "Python's True": list({ in_stock: true }),
    "Python's False": list({ in_stock: false }),
    'a list parameter': list(isDjango ? { pages__in: '1,2' } : { ids: [1, 2] }),
    'an undeclared parameter': list({ _: 1767225600 }),
    'the fields of a query object': isSpring && { method: 'GET', url: '/authors', params: { page: 2 } },
    HEAD: { method: 'HEAD', url: path('/books') },
    'a body without its optional fields': book({}),
    'a blank URL': book({ url: '' }),
    'a URL': book({ url: 'https://example.com/emma' }),
    'blank fields': isDjango && book({ contact: '', slug: '', genre: '' }),
    'null for optional fields': !isSpring && book({ pages: null, price: null }),
    'an undeclared field': book({ color: 'red' }),
    'a subclass': post('/pets', { type: 'Cat', lives: 3 }),
    'a subclass with only its tag': post('/pets', { type: 'Dog' }),
    'nested subclasses':
      !isDjango && post('/homes', { pets: [{ type: 'Cat' }, { type: 'Dog' }], favorite: { type: 'Dog' } }),
    'a subclass with an enum tag': isSpring && post('/payments', { method: 'Card', installments: 3 }),
    'a tag that is not the class name': isSpring && post('/deliveries', { by: 'parcel', kilograms: 3 }),
    'a form': isDjango && { method: 'POST', url: '/books/', data: { title: 'Emma', pages: 474 } },
    'an upload': {
      method: 'POST',
      url: path('/covers'),
      data: { caption: 'Front' },
      files: { file: ['cover.json', '{"not": JSON'.repeat(5000), 'application/json'] },
    },
    'a file name': { method: 'GET', url: '/reports/sales.csv' },
    'a file name with a dot': { method: 'GET', url: '/reports/v1.2.json' },
  }
}

/** The service rejects these, and the gateway must do so first. */
export function invalidRequests(framework: Framework): Requests {
  const { post, book } = requestsFor(framework)
  const isSpring = framework === 'spring'
  return {
    'a missing field': post('/books', { pages: 474 }),
    'a number above its maximum': book({ pages: 5001 }),
    'a string that is too long': book({ title: 'x'.repeat(41) }),
    'an unknown enum value': book({ genre: 'opera' }),
    'an object for a URL': book({ url: {} }),
    'a URL that is too long': !isSpring && book({ url: `https://example.com/${'x'.repeat(2100)}` }),
    'an invalid subclass': post('/pets', { type: 'Cat', lives: 99 }),
    'a subclass without its tag': post('/pets', { lives: 3 }),
    'an invalid nested subclass':
      framework !== 'django' && post('/homes', { pets: [{ type: 'Cat', lives: 99 }] }),
    'an invalid subclass with an enum tag':
      isSpring && post('/payments', { method: 'Card', installments: 99 }),
    'an unknown enum tag': isSpring && post('/payments', { method: 'Cash' }),
    'an unknown file extension': { method: 'GET', url: '/reports/v1.2.pdf' },
  }
}

/** The service accepts these although its document does not allow them. */
export function toleratedMistakes(framework: Framework): Readonly<Record<RejectionClass, Requests>> {
  const { list, book, text, path } = requestsFor(framework)
  const isFastApi = framework === 'fastapi'
  const isDjango = framework === 'django'
  const isSpring = framework === 'spring'
  return {
    'Wrong JSON type': {
      'a number in quotes': book({ pages: '474' }),
      '1 for a boolean': book({ in_stock: 1 }),
      'a number for a decimal string': isDjango && book({ price: 9.5 }),
      'null for a read-only field': isDjango && book({ id: null }),
      'null for an optional field': isSpring && book({ pages: null }),
    },
    'Value that the service cleans up': {
      'duplicates in a set': !isDjango && book({ tags: ['new', 'new'] }),
      'spaces that exceed a length limit': isDjango && book({ title: `${'x'.repeat(40)} ` }),
      'spaces that break a pattern': isDjango && book({ slug: 'emma ' }),
      'digits of another script': isFastApi && book({ isbn: '٣'.repeat(13) }),
    },
    'Loose parameter value': {
      '1 for a boolean': list({ in_stock: 1 }),
      'an empty value': !isFastApi && list({ limit: '' }),
      'commas for a repeated parameter': isSpring && list({ ids: '1,2' }),
      "JavaScript's undefined": isDjango && list({ limit: 'undefined' }),
    },
    'Repeated or misspelled parameter': {
      'a repeated number': list({ limit: [5, 6] }),
      'a repeated string': !isDjango && list({ search: ['a', 'b'] }),
      'brackets after a name': !isDjango && list({ 'ids[]': 1 }),
    },
    'Undeclared path or method': {
      'an extra slash': isFastApi && { method: 'GET', url: '/books/' },
      'a missing slash': isDjango && { method: 'GET', url: '/books' },
      'a format suffix': isDjango && { method: 'GET', url: '/books.json' },
      'a path parameter with slashes': isFastApi && { method: 'GET', url: '/files/2026/cover.png' },
      'OPTIONS that is not a preflight': !isFastApi && { method: 'OPTIONS', url: path('/books') },
    },
    'Undeclared body or media type': {
      'DELETE with an empty object': {
        method: 'DELETE',
        url: path('/books/1'),
        headers: { Authorization: 'Bearer token' },
        data: '{}',
      },
      'an upload that is declared as JSON': isSpring && {
        method: 'POST',
        url: '/samples',
        files: { file: ['sample.txt', 'Chapter 1'] },
      },
      'a vendor media type': !isDjango && text('{"title": "Emma"}', 'application/vnd.api+json'),
    },
    'Nonstandard JSON': {
      'a repeated key': text('{"title": "Emma", "title": "Persuasion"}'),
      'a byte order mark': !isDjango && text('\ufeff{"title": "Emma"}'),
      NaN: isFastApi && text('{"title": "Emma", "ratings": {"plot": NaN}}'),
      'another charset': text('{"title": "Emma"}', 'application/json; charset=ISO-8859-1'),
    },
    'Oversized JSON': {
      'deep nesting': text(`{"title": "Emma", "details": ${'['.repeat(70)}${']'.repeat(70)}}`),
    },
  }
}

export function requestsFor(framework: Framework) {
  /** Django's paths end with a slash. */
  const path = (url: string) => (framework === 'django' ? `${url}/` : url)
  const post = (url: string, json: Json): PythonRequest => ({ method: 'POST', url: path(url), json })
  return {
    path,
    post,
    list: (params: JsonObject): PythonRequest => ({ method: 'GET', url: path('/books'), params }),
    book: (fields: JsonObject) => post('/books', { title: 'Emma', ...fields }),
    text: (data: string, type = 'application/json'): PythonRequest => ({
      method: 'POST',
      url: path('/books'),
      headers: { 'Content-Type': type },
      data,
    }),
  }
}
