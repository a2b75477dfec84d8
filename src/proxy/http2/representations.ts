// The items of an HPACK block (RFC 7541, 5 and 6). The high bits of an item's first byte identify its type,
// and the low bits begin an integer.

export interface Representation {
  readonly pattern: number
  /** The low bits. If all are set, the integer continues in the next bytes. */
  readonly mask: number
}

/** The integer is the index of an entire field (name and value). */
export const indexed: Representation = { pattern: 0b1000_0000, mask: 0b0111_1111 }

/** The integer is the new size of the dynamic table. */
export const sizeUpdate: Representation = { pattern: 0b0010_0000, mask: 0b0001_1111 }

// The integer is the index of a name, or 0 if the name follows as a string. Then the value follows.
export const literalToIndex: Representation = { pattern: 0b0100_0000, mask: 0b0011_1111 }
export const literalNeverIndexed: Representation = { pattern: 0b0001_0000, mask: 0b0000_1111 }
export const literal: Representation = { pattern: 0b0000_0000, mask: 0b0000_1111 }

// The integer is the number of bytes that follow.
export const huffmanString: Representation = { pattern: 0b1000_0000, mask: 0b0111_1111 }
export const plainString: Representation = { pattern: 0b0000_0000, mask: 0b0111_1111 }
