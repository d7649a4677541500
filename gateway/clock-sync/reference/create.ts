import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { ReferenceConfig } from './config.ts';
import { NtpReference } from './ntp-reference.ts';
import { SystemReference } from './system-reference.ts';
import type { TimeReference } from './types.ts';

export function referenceOf(
  config: ReferenceConfig | undefined,
  deps: { clock: Clock; random: Random; log: Logger },
): TimeReference | undefined {
  switch (config?.kind) {
    case 'ntp':
      return new NtpReference({ ...deps, config });
    case 'system':
      return new SystemReference({ ...deps, config });
    default:
      return undefined;
  }
}
