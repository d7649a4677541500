import { LatticeError } from '../../core/errors/index.ts';
import { inputsSchema } from '../../core/inputs/index.ts';
import { readSettings, SITE } from '../../core/local-mesh/index.ts';
import { type DecodeOptions, isTimeZone } from '../../core/protocol/index.ts';
import { createInputs } from '../../gateway/inputs/index.ts';

/** How the gateways of a data folder decode messages; the defaults if it has no settings. Throws CONFIG_INVALID. */
export function siteDecoding(dataDir: string): DecodeOptions {
  const settings = readSettings(dataDir);
  const timeZone = String(
    settings['gateway']?.['timeZone'] ?? Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC',
  );
  if (!isTimeZone(timeZone))
    throw new LatticeError('CONFIG_INVALID', `gateway.timeZone: unknown time zone "${timeZone}".`);
  return { site: SITE, timeZone, inputs: createInputs(settings.inputs ?? inputsSchema.parse({})) };
}
