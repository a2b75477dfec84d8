/** @param path  from the root of the checkout or the package */
export function packageFile(path: string): URL {
  // This file is in src/base in a checkout, and in dist/src/base in the package.
  return new URL(`${import.meta.url.endsWith('.ts') ? '../..' : '../../..'}/${path}`, import.meta.url)
}
