import { join } from 'node:path';
import type { Logger } from 'pino';
import { z } from 'zod';
import { errnoOf, messageOf } from '../../core/base/errors/index.ts';
import { readMirrored, writeMirrored } from '../../core/base/files/index.ts';
import { clockEraSchema } from '../../core/protocol/index.ts';
import type { ClockErasOptions } from './clock-eras.ts';

const fileSchema = z.object({ version: z.literal(1), eras: z.array(clockEraSchema) });

/** Persists the eras for gateways that have not seen a clock step yet. The file is optional. */
export function eraFile(dataDir: string, log: Logger): ClockErasOptions['file'] {
  const path = join(dataDir, 'clock-eras.json');
  const warn = (error: unknown, message: string): void => log.warn({ file: path, reason: messageOf(error) }, message);
  return {
    read() {
      try {
        return fileSchema.parse(JSON.parse(readMirrored(path, { isPlain: true }).toString())).eras;
      } catch (error) {
        if (errnoOf(error) !== 'ENOENT') warn(error, 'could not read the earlier steps of the clock');
        return [];
      }
    },
    write: (eras) =>
      writeMirrored(path, JSON.stringify({ version: 1, eras }), { isPlain: true }).catch((error: unknown) =>
        warn(error, 'could not save the steps of the clock'),
      ),
  };
}
