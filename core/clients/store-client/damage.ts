import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import type { HttpClient } from './http-client.ts';

/** The time ranges of a database's losses that queries no longer warn of. `id` changes with each further one. */
const settledLossesSchema = z.object({ id: z.number(), spans: z.array(z.tuple([z.number(), z.number()])) });
export type SettledLosses = z.infer<typeof settledLossesSchema>;

/** The response of GET /store/damage: a sentence for each loss, with the next step for the operator. */
export const storeDamageSchema = z.object({ problems: z.array(z.string()), settled: settledLossesSchema.optional() });

/** An embedded store's losses to damaged files. Empty if it is offline, which is reported elsewhere. */
export async function readStoreDamage(http: HttpClient, signal?: AbortSignal): Promise<string[]> {
  const answer = await http.send({ method: 'GET', path: '/store/damage' }, signal).catch(() => undefined);
  return (answer?.status === 200 && tryParseJson(answer.body, storeDamageSchema)?.problems) || [];
}

export const LOST_HOURS_PATH = '/store/damage/hours';
/** That route's request and response: the time ranges, in ms, whose rollups may count lost readings. */
export const lostHoursSchema = z.array(z.tuple([z.int(), z.int()]).refine(([from, to]) => from < to)).max(10_000);
