import { z } from 'zod';
import { tryParseJson } from '../../../../base/bytes/index.ts';
import type { TimeKind } from '../slewed-clock.ts';

/*
 * Time requests and responses, as JSON over MQTT:
 *
 *     mesh/v1/{site}/{device}/time   {"id":"9f2c51d07be3a844","t1":81234.125}
 *     mesh/v1/{site}/{device}/now    {"id":"9f2c51d07be3a844","t1":81234.125,"t2":1763800000000.25,"t3":1763800000000.5,
 *                                     "u":0.4,"kind":"absolute","by":"gateway-1"}
 *
 * Both use QoS 0, because a late message is useless. For UDP, see packet.ts.
 */

/** `id` is unique per request. `t1Ms` is the client's monotonic send time, which the server echoes. */
export interface TimeQuestion {
  id: string;
  t1Ms: number;
}

export interface TimeAnswer extends TimeQuestion {
  /** Mesh time when the request arrived and when the response left, in fractional Unix ms. */
  t2Ms: number;
  t3Ms: number;
  /** The server's error bound; infinite until it has mesh time. */
  uncertaintyMs: number;
  kind: TimeKind;
  serverId: string;
}

const QUESTION_BYTES_MAX = 128;
const ANSWER_BYTES_MAX = 512;
export const QUESTION_ID = /^[0-9a-f]{16}$/;
export const TIME_KINDS = ['none', 'relative', 'absolute'] as const satisfies TimeKind[];
const id = z.string().regex(QUESTION_ID);

export const questionSchema = z.object({ id, t1: z.number() });
export const answerSchema = z.object({
  id,
  t1: z.number(),
  t2: z.number(),
  t3: z.number(),
  /** null: the server has no mesh time yet. */
  u: z.number().min(0).nullable(),
  kind: z.enum(TIME_KINDS),
  by: z.string().min(1).max(64),
});

export function encodeTimeQuestion({ id, t1Ms }: TimeQuestion): string {
  return JSON.stringify({ id, t1: t1Ms });
}

export function decodeTimeQuestion(payload: Uint8Array): TimeQuestion | undefined {
  const question = parsed(questionSchema, payload, QUESTION_BYTES_MAX);
  return question && { id: question.id, t1Ms: question.t1 };
}

export function encodeTimeAnswer({ id, t1Ms, t2Ms, t3Ms, uncertaintyMs, kind, serverId }: TimeAnswer): string {
  const u = Number.isFinite(uncertaintyMs) ? uncertaintyMs : null;
  return JSON.stringify({ id, t1: t1Ms, t2: t2Ms, t3: t3Ms, u, kind, by: serverId });
}

export function decodeTimeAnswer(payload: Uint8Array): TimeAnswer | undefined {
  const answer = parsed(answerSchema, payload, ANSWER_BYTES_MAX);
  if (answer === undefined) return undefined;
  const { t1, t2, t3, u, by, ...same } = answer;
  return { ...same, t1Ms: t1, t2Ms: t2, t3Ms: t3, uncertaintyMs: u ?? Number.POSITIVE_INFINITY, serverId: by };
}

function parsed<T>(schema: z.ZodType<T>, payload: Uint8Array, bytesMax: number): T | undefined {
  if (payload.byteLength > bytesMax) return undefined;
  return tryParseJson(payload, schema);
}
