import { hash } from 'node:crypto';
import { z } from 'zod';
import { newKeyPair, type Sealed, unseal } from '../../../core/base/encryption/index.ts';
import { codeOf, LatticeError } from '../../../core/base/errors/index.ts';
import { notice, parseLogLine } from '../../../core/device/calls/log-line.ts';
import type { LogPage } from '../../../core/device/calls/log-page.ts';
import { LOG_LINES } from '../../../core/device/calls/logs-method.ts';

const POLL_MS = 1_000;
/** A shim without cursors writes each answer to its card. */
const PLAIN_POLL_MS = 15_000;
const PLAIN = 'plain:';
const RESTARTED = 'The shim restarted. Its last lines before that may be missing.';

type Request = { lines: number; cursor?: string | undefined };
type Call = (params: Record<string, unknown>) => Promise<unknown>;

/** Reads a device's log through its `logs` method. Rejects as `call` does, and with DEVICE_CALL_FAILED for an unknown answer. */
export async function readLog(call: Call, request: Request): Promise<LogPage> {
  const keys = newKeyPair();
  const answer = await call({ ...request, key: keys.publicKey }).catch((error: unknown) => {
    if (codeOf(error) !== 'DEVICE_ARGUMENTS_INVALID') throw error;
    return call({ lines: request.cursor === undefined ? request.lines : LOG_LINES.max });
  });
  try {
    const texts = z.array(z.string());
    if (Array.isArray(answer)) return plainPage(texts.parse(answer), request);
    const schema = z.object({ lines: texts, cursor: z.string(), missed: z.int(), isRestarted: z.boolean() });
    const { lines, cursor, missed, isRestarted } = schema.parse(unseal(answer as Sealed, keys));
    const notices = [
      ...(isRestarted ? [RESTARTED] : []),
      ...(missed > 0
        ? [`Missed ${missed} ${missed === 1 ? 'line' : 'lines'}: the device keeps only the last ${LOG_LINES.max}.`]
        : []),
    ];
    return { lines: [...notices.map(notice), ...lines.map(parseLogLine)], cursor, pollMs: POLL_MS };
  } catch (cause) {
    throw new LatticeError('DEVICE_CALL_FAILED', "The device's `logs` method did not return a log.", { cause });
  }
}

/** A device without cursors sends all its lines again. The last one seen is found by its hash, which covers its timestamp. */
function plainPage(all: string[], { cursor }: Request): LogPage {
  const cursorOf = (line = ''): string => PLAIN + hash('sha256', line, 'base64url');
  const seen = all.findLastIndex((line) => cursorOf(line) === cursor);
  const isLost = seen < 0 && cursor !== undefined && cursor !== cursorOf();
  const notices = isLost ? [notice('Lines may be missing: the device restarted, or logged more than it keeps.')] : [];
  return {
    lines: [...notices, ...all.slice(seen + 1).map(parseLogLine)],
    cursor: cursorOf(all.at(-1)),
    pollMs: PLAIN_POLL_MS,
  };
}
