import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { Answer, HttpClient } from '../../../core/clients/store-client/index.ts';
import { cleanReason, rejectsPoints } from '../error-body.ts';
import type { RejectedPoint } from '../types.ts';
import type { Lines } from './lines.ts';

const partialSchema = z.object({
  error: z.literal('partial write of line protocol occurred'),
  data: z.array(z.object({ line_number: z.int().min(1), error_message: z.string() })).min(1),
});

/**
 * InfluxDB 3's v1 and v2 APIs refuse a whole request for one line, and each accepted write waits up to a second for its log, which
 * makes bisecting slow. Its own API stores the valid lines and names the others.
 */
export class PartialWrites {
  readonly #http: HttpClient;
  readonly #database: string;
  #isMissing = false;

  constructor(http: HttpClient, database: string) {
    this.#http = http;
    this.#database = database;
  }

  /** Resends refused lines, and returns those that are rejected. Undefined if the store cannot name them. Throws STORE_UNREACHABLE. */
  async resend(lines: Lines, refusal: Answer, signal?: AbortSignal): Promise<RejectedPoint[] | undefined> {
    if (this.#isMissing || lines.count === 1 || refusal.isFromInflux || refusal.status === 413) return undefined;
    const request = {
      method: 'POST',
      path: '/api/v3/write_lp',
      parameters: { db: this.#database, precision: 'nanosecond', accept_partial: 'true' },
      contentType: 'text/plain; charset=utf-8',
      body: lines.bytes,
    } as const;
    const answer = await this.#http.send(request, signal);
    if (answer.status === 204) return [];
    this.#isMissing = answer.status === 404;
    const named = rejectsPoints(answer) ? tryParseJson(answer.body, partialSchema)?.data : undefined;
    if (named?.some((line) => line.line_number > lines.count)) return undefined;
    return named?.map((line) => ({ index: line.line_number - 1, reason: cleanReason(line.error_message) }));
  }
}
