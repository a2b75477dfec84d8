// Gets node:http without an import, which would read all its exports. One of them is a getter that loads
// Node's web client: 50 ms and 2.4 MB in each thread.
export const http = process.getBuiltinModule('node:http')
