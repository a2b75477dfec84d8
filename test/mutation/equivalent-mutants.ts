// Mutants that no test can detect, because they change no behaviour. Samples leave them out.

/** By the id that `npm run mutate` prints: the file, the change, and why it makes no difference. */
export const equivalentMutants: Readonly<Record<string, string>> = {}
