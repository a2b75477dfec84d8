// The HTTP/2 constants that the load generator and the gRPC upstream need for their frames.

export const ack = 1
/** The receive window of a connection is opened by this much whenever less than half of it is left. */
export const windowBytes = 2 ** 24

// These bytes are from RFC 7541: 6.1, 6.2.1, 6.2.2 and appendix A.
export const indexed = 0x80
export const literalToIndex = 0x40
export const literalPath = 0x04
export const newestIndex = 62
export const status200 = indexed | 8
