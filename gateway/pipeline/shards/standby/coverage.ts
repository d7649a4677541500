import { identityOf, isProbe, parseMeshTopic, parseSenml, type ReadingJson } from '../../../../core/protocol/index.ts';
import type { DedupIndex } from '../../accounting/index.ts';
import type { MirroredMessage } from './record.ts';

/** Clocks of gateways differ, and a message reaches one of them before the other. */
const SLACK_MS = 1_000;
/** How long the owner may need to tell of a number after it has stored all of that time, before it counts as not having it. */
const PASSED_MS = 15_000;

export type Coverage =
  /** The owner has stored it, or it matters to nobody: it need not be kept. */
  | 'covered'
  /** The owner has not said anything of it yet. */
  | 'open'
  /** The owner has stored all that came to it by then, and not this one: it never got it, or lost it. */
  | 'skipped';

export interface CoverageDeps {
  dedupIndex: Pick<DedupIndex, 'isSettled'>;
  /** What came to the owner of the shard before has been stored, ms by the wall time of the mesh; undefined before it has said so. */
  settledMs: (shard: number) => number | undefined;
}

/** Whether a message that another gateway owns still has to be kept. */
export function coverageOf(message: MirroredMessage, nowMs: number, { dedupIndex, settledMs }: CoverageDeps): Coverage {
  const source = parseMeshTopic(message.topic);
  if (source === undefined || isProbe(source.device)) return 'covered';
  const isOld = nowMs - message.receivedMs > PASSED_MS;
  const numbers = numbersOf(source.kind, message.payload);
  const isSettledByTime = message.receivedMs < (settledMs(message.shard) ?? 0) - SLACK_MS;
  // Without a number only time tells. What the owner then has not, its own session at the broker still holds.
  if (numbers === undefined) return isSettledByTime ? 'covered' : 'open';
  const { boot, from, to } = numbers;
  const { site, device } = source;
  // Of a range its ends speak for it: gaps are declared whole.
  const ends = from === to ? [from] : [from, to];
  if (ends.every((seq) => dedupIndex.isSettled({ site, device, boot, seq }))) return 'covered';
  // Of numbers that the owner refused, or knows no more, it will never say anything. That it has stored later ones alone means nothing: after an
  // outage of the store new readings go first, and all that waits beside them would be stored by two gateways.
  return isOld && isSettledByTime ? 'skipped' : 'open';
}

/** The numbers of one life that a message is about. */
function numbersOf(kind: string, payload: Uint8Array): { boot: string; from: number; to: number } | undefined {
  if (kind === 'state') {
    const identity = identityOf(payload);
    return identity && { boot: identity.boot, from: identity.seq, to: identity.seq };
  }
  if (kind !== 'gap' && kind !== 'backfill') return undefined;
  try {
    if (kind === 'backfill') return numbersOfPack(parseSenml(payload, 0));
    const { boot, fromSeq, toSeq } = JSON.parse(Buffer.from(payload).toString('utf8')) as Record<string, unknown>;
    const isRange = typeof boot === 'string' && Number.isSafeInteger(fromSeq) && Number.isSafeInteger(toSeq);
    return isRange ? { boot, from: fromSeq as number, to: toSeq as number } : undefined;
  } catch {
    return undefined;
  }
}

/** Those of our devices follow on each other in one message. */
function numbersOfPack(readings: readonly ReadingJson[]): { boot: string; from: number; to: number } | undefined {
  const [from, to] = [readings[0]?.['seq'], readings.at(-1)?.['seq']];
  const boot = readings[0]?.['boot'];
  const isRange = typeof from === 'number' && typeof to === 'number' && readings.every((each) => each['boot'] === boot);
  return isRange && typeof boot === 'string' ? { boot, from, to } : undefined;
}
