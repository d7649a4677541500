import { z } from 'zod';
import { seal } from '../../base/encryption/index.ts';
import { type Method, method } from './method.ts';

export const LOG_LINES = { max: 200, usual: 50 } as const;

/** The last lines of a log, oldest first. `end` is the number of lines written since the start that `boot` identifies. */
export type RecentLines = readonly string[] & { position?: { boot: string; end: number } };

/** Without `key`, answers with a list of lines. With it, the answer is encrypted to that key, and has only the lines after `cursor`. */
export function logsMethod(recent: (linesMax: number) => RecentLines): Method {
  const schema = z.strictObject({
    lines: z.int().min(1).max(LOG_LINES.max).default(LOG_LINES.usual),
    key: z.string().optional(),
    cursor: z.string().optional(),
  });
  const answer = ({ lines, key, cursor }: z.output<typeof schema>): unknown => {
    const all = recent(cursor === undefined ? lines : LOG_LINES.max);
    if (key === undefined || all.position === undefined) return [...all];
    const { boot, end } = all.position;
    const [seenBoot, seen] = cursor?.split(':') ?? [boot, end - all.length];
    const unseen = end - (seenBoot === boot ? Number(seen) : 0);
    const missed = Math.max(0, unseen - all.length);
    const fresh = all.slice(Math.max(0, all.length - unseen));
    return seal({ lines: fresh, cursor: `${boot}:${end}`, missed, isRestarted: seenBoot !== boot }, key);
  };
  return method(schema, answer, { isRecorded: false });
}
