// Timing of failure detection: three presets, whose values can be overridden.
//
// With n members, a given member is probed within about 4.3 × probeIntervalMs (p99 over all probing members),
// and within (2n - 3) × probeIntervalMs by each single one:
//
//   killed process, port closed     lost connection + refused dial + one round trip to a witness
//   hung process                    first probe + 2 × probeTimeoutMs + suspicionMs:
//                                   2.6 s in lan, 12.9 s in wan
//   longest pause without failure   2 × probeTimeoutMs + suspicionMs: 1.5 s in lan, 7.6 s in wan
//   idle messages per member        4 per probeIntervalMs: a probe and an ack in each direction

export interface Profile {
  /** Time between probes of one member each. Lower detects hangs sooner and sends more messages. */
  readonly probeIntervalMs: number
  /**
   * Time for a direct probe, and again for the indirect ones. Must exceed the slowest round trip and timer
   * delay of a healthy member; lower detects sooner and raises more false suspicions.
   */
  readonly probeTimeoutMs: number
  /** Helpers per unanswered probe. More of them get round more broken links, for two messages each. */
  readonly indirectProbes: number
  /**
   * Time to refute a confirmed suspicion, and any suspicion in a cluster of two. Higher tolerates longer
   * pauses and detects hangs later. Scaled by `suspicionTimeoutMs`.
   */
  readonly suspicionMs: number
  /** Multiplies `suspicionMs` while a suspicion is unconfirmed. Higher trusts a single accuser less. */
  readonly suspicionUnconfirmedFactor: number
  /** Confirmations that shorten the timeout to its minimum; fewer in smaller clusters. */
  readonly confirmationsMax: number
  /** Bound of Lifeguard's local health score: timeouts grow at most to 1 + this many times their value. */
  readonly healthScoreMax: number
  /**
   * Event-loop delay above which a node lengthens its timeouts. Must exceed timer delays on a busy machine.
   */
  readonly lagToleratedMs: number
  /**
   * Consecutive probes without any reply, helpers included, for which a node blames itself before it suspects
   * others.
   */
  readonly silentProbesMax: number
  /**
   * Witnesses (members that double-check a refused connection) per round. One is enough; the second covers a
   * failure of the first.
   */
  readonly witnesses: number
  /** Witness rounds, `probeTimeoutMs` apart. After them, the suspicion timeout decides. */
  readonly witnessRoundsMax: number
  /** Each member sends a rumour ⌈this × log2(n + 1)⌉ times. Higher reaches more members reliably. */
  readonly rumourRepeats: number
  /** Bound per message; a rumour takes about 120 bytes. */
  readonly rumoursPerMessageMax: number
  /**
   * Members that receive an urgent rumour (suspicion, refutation, join, leave) directly. The others get it by
   * gossip.
   */
  readonly urgentFanout: number
  /** Minimum time between exchanges of full tables with members whose view differs. Half of it is random. */
  readonly syncIntervalMs: number
  /** Members per `sync` message, which keeps it far below the frame limit. */
  readonly syncMembersMax: number
  /** First wait before a redial. Doubles each time; half of it is random. */
  readonly redialFirstMs: number
  /**
   * Longest wait before a redial. Bounds how late a returning member is noticed if it does not dial itself.
   */
  readonly redialMostMs: number
  /** Time after which a dial without a result counts as unanswered. Must exceed the dial timeout. */
  readonly dialLimitMs: number
  /** Time that `left` and `failed` members stay in the table, so that a stale rumour cannot revive them. */
  readonly rememberMs: number
}

const lan: Profile = {
  probeIntervalMs: 250,
  probeTimeoutMs: 150,
  indirectProbes: 3,
  suspicionMs: 1200,
  suspicionUnconfirmedFactor: 3,
  confirmationsMax: 3,
  healthScoreMax: 8,
  lagToleratedMs: 100,
  silentProbesMax: 3,
  witnesses: 2,
  witnessRoundsMax: 3,
  rumourRepeats: 3,
  rumoursPerMessageMax: 12,
  urgentFanout: 128,
  syncIntervalMs: 2000,
  syncMembersMax: 256,
  redialFirstMs: 250,
  redialMostMs: 10_000,
  dialLimitMs: 5000,
  rememberMs: 24 * 3_600_000,
}

export type ProfileName = 'local' | 'lan' | 'wan'

export const profiles: Readonly<Record<ProfileName, Profile>> = {
  /** One machine: no network latency, but shared CPU cores. */
  local: {
    ...lan,
    probeIntervalMs: 200,
    probeTimeoutMs: 100,
    suspicionMs: 700,
    syncIntervalMs: 1000,
    redialMostMs: 3000,
  },
  /** One site: round trips of a few milliseconds. */
  lan,
  /** Several sites: round trips of up to 400 ms, and packet loss. */
  wan: {
    ...lan,
    probeIntervalMs: 1000,
    probeTimeoutMs: 800,
    suspicionMs: 6000,
    suspicionUnconfirmedFactor: 4,
    lagToleratedMs: 300,
    rumourRepeats: 4,
    syncIntervalMs: 10_000,
    redialFirstMs: 1000,
    redialMostMs: 30_000,
    dialLimitMs: 15_000,
  },
}

export function profileOf(name: ProfileName, timing: Timing = {}): Profile {
  const given = Object.entries(timing).filter(([, value]) => value !== undefined)
  return { ...profiles[name], ...Object.fromEntries(given) }
}

/** Overrides of a preset. Undefined keeps its value. */
export type Timing = { readonly [Name in keyof Profile]?: Profile[Name] | undefined }

/**
 * Returns the time that a suspected member has to refute, from the first accusation:
 *
 *   shortest = suspicionMs × max(1, ln n ÷ ln urgentFanout)
 *   longest  = shortest × suspicionUnconfirmedFactor
 *   timeout  = longest - (longest - shortest) × ln(1 + confirmations) ÷ ln(1 + expected)
 *
 * `expected` is the smaller of confirmationsMax and n - 2, the members that can confirm; if it is 0, the
 * timeout is `shortest`. ln n accounts for the gossip rounds beyond the direct fan-out. After Lifeguard
 * (Dadgar, Phillips, Currey: "Lifeguard: Local Health Awareness for More Accurate Failure Detection", 2018).
 *
 * @param members        n, with this node and the suspect
 * @param confirmations  accusers besides the first
 */
export function suspicionTimeoutMs(profile: Profile, members: number, confirmations: number): number {
  const rounds = Math.log(members) / Math.log(profile.urgentFanout)
  const shortest = profile.suspicionMs * Math.max(1, rounds)
  const expected = expectedConfirmations(profile, members)
  if (expected <= 0) return shortest
  const longest = shortest * profile.suspicionUnconfirmedFactor
  const share = Math.min(1, Math.log(1 + confirmations) / Math.log(1 + expected))
  return longest - (longest - shortest) * share
}

/** Neither the accuser nor the accused can confirm a suspicion. */
export function expectedConfirmations(profile: Profile, members: number): number {
  return Math.max(0, Math.min(profile.confirmationsMax, members - 2))
}
