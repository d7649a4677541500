import { rendezvousOrder } from '../../../core/protocol/index.ts';

/** The gateways that are to hold a chunk: as many as there are to be copies, by rendezvous hashing over those that live. */
export function holdersOf(chunk: string, gateways: readonly string[], copies: number): string[] {
  return rendezvousOrder(chunk, gateways).slice(0, copies);
}

export interface KeepingInput {
  own: string;
  /** Those that are there, this one among them. */
  gateways: readonly string[];
  copies: number;
  /** Chunks of the artifacts that there are. */
  wanted: ReadonlySet<string>;
  /** Chunks that this gateway has. */
  held: ReadonlySet<string>;
}

export interface Keeping {
  /** To be fetched. */
  missing: string[];
  /** Not needed here, once all of their `holders` have them. */
  surplus: { chunk: string; holders: string[] }[];
  /** Of no artifact: removed, or being uploaded. */
  orphans: string[];
}

/** What a gateway has to do so that every chunk has its copies. When a gateway goes, only its own chunks get new holders. */
export function planKeeping({ own, gateways, copies, wanted, held }: KeepingInput): Keeping {
  const plan: Keeping = { missing: [], surplus: [], orphans: [] };
  for (const chunk of wanted) {
    const holders = holdersOf(chunk, gateways, copies);
    if (holders.includes(own) && !held.has(chunk)) plan.missing.push(chunk);
    if (!holders.includes(own) && held.has(chunk)) plan.surplus.push({ chunk, holders });
  }
  for (const chunk of held) if (!wanted.has(chunk)) plan.orphans.push(chunk);
  return plan;
}
