import { rendezvousOrder } from '../../../core/protocol/index.ts';

export function holdersOf(chunk: string, gateways: readonly string[], copies: number): string[] {
  return rendezvousOrder(chunk, gateways).slice(0, copies);
}

export interface ChunkPlanInput {
  own: string;
  /** The live gateways, including this one. */
  gateways: readonly string[];
  copies: number;
  /** The chunks of all published artifacts. */
  wanted: ReadonlySet<string>;
  held: ReadonlySet<string>;
}

export interface ChunkPlan {
  missing: string[];
  /** Chunks that this gateway holds but is not assigned. Each can be deleted once all its `holders` have it. */
  surplus: { chunk: string; holders: string[] }[];
  /** Chunks of no artifact: it was removed, or is still being uploaded. */
  orphans: string[];
}

/** Determines which chunks this gateway should fetch or delete. When a gateway leaves, only its chunks get new holders. */
export function planChunks({ own, gateways, copies, wanted, held }: ChunkPlanInput): ChunkPlan {
  const plan: ChunkPlan = { missing: [], surplus: [], orphans: [] };
  for (const chunk of wanted) {
    const holders = holdersOf(chunk, gateways, copies);
    if (holders.includes(own) && !held.has(chunk)) plan.missing.push(chunk);
    if (!holders.includes(own) && held.has(chunk)) plan.surplus.push({ chunk, holders });
  }
  for (const chunk of held) if (!wanted.has(chunk)) plan.orphans.push(chunk);
  return plan;
}
