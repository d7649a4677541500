import { z } from 'zod';
import type { Refusal } from '../core/device/link/index.ts';
import { errnoOf, messageOf } from '../core/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../core/files/index.ts';
import {
  isObject,
  isSame,
  type MetricValue,
  mergePatch,
  type ShadowState,
  type Values,
} from '../core/protocol/index.ts';
import { BACKFILL_ORDERS } from './spans.ts';

const intervalMs = z.int().min(100).max(86_400_000);

const settingSchemas = {
  /** Sampling interval. */
  intervalMs,
  /** Default: publish every sample. See reporting.ts. */
  publishIntervalMs: intervalMs,
  /** Per metric: the change from the last published value that triggers a publish. */
  deadBand: z.record(z.string(), z.number().min(0)),
  /** Order for publishing buffered readings; see publisher.ts. */
  backfill: z.enum(BACKFILL_ORDERS),
  /** Per metric: value * scale + offset. */
  calibration: z.record(
    z.string(),
    z.strictObject({ scale: z.number().exactOptional(), offset: z.number().exactOptional() }),
  ),
};
const savedSchema = z.object({
  intervalMs: settingSchemas.intervalMs.exactOptional(),
  publishIntervalMs: settingSchemas.publishIntervalMs.exactOptional(),
  deadBand: settingSchemas.deadBand.exactOptional(),
  backfill: settingSchemas.backfill.exactOptional(),
  calibration: settingSchemas.calibration.exactOptional(),
});
export type Settings = z.infer<typeof savedSchema>;

function applied(settings: Settings, desired: ShadowState): { settings: Settings; refused: Refusal[] } {
  const refused: Refusal[] = [];
  const next: Record<string, unknown> = { ...settings };
  for (const [setting, value] of Object.entries(desired)) {
    if (!Object.hasOwn(settingSchemas, setting)) {
      refused.push({ setting, reason: 'Unknown setting.' });
      continue;
    }
    const before = next[setting] as ShadowState | undefined;
    const wanted = isObject(value) ? mergePatch(before ?? {}, value) : value;
    const { data, error } = settingSchemas[setting as keyof typeof settingSchemas].safeParse(wanted);
    if (data === undefined) refused.push({ setting, reason: z.prettifyError(error as z.ZodError) });
    else next[setting] = data;
  }
  return { settings: next as Settings, refused };
}

export function calibrated(values: Values, { calibration = {} }: Settings): Record<string, MetricValue | null> {
  const entries = Object.entries(values).map(([metric, value]): [string, MetricValue | null] => {
    const by = Object.hasOwn(calibration, metric) ? calibration[metric] : undefined;
    if (by === undefined || typeof value !== 'number') return [metric, value];
    return [metric, Number((value * (by.scale ?? 1) + (by.offset ?? 0)).toPrecision(12))];
  });
  return Object.fromEntries(entries);
}

/** Persists the shadow's settings, so that they apply from startup. */
export class SettingsFile {
  readonly #path: string;
  #current: Settings;

  private constructor(path: string, current: Settings) {
    this.#path = path;
    this.#current = current;
  }

  /** An unreadable file is treated as empty, since the shadow resends everything. */
  static async open(path: string, onDamaged: (reason: string) => void): Promise<SettingsFile> {
    try {
      return new SettingsFile(path, savedSchema.parse(JSON.parse((await readProtectedFile(path)).toString())));
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') onDamaged(messageOf(error));
      return new SettingsFile(path, {});
    }
  }

  get current(): Settings {
    return this.#current;
  }

  /** Applies the valid settings and returns the refused ones. On a disk error it rejects and changes nothing. */
  async apply(desired: ShadowState): Promise<Refusal[]> {
    const { settings, refused } = applied(this.#current, desired);
    if (!isSame(settings as ShadowState, this.#current as ShadowState)) {
      await writeProtectedFile(this.#path, `${JSON.stringify(settings)}\n`);
      this.#current = settings;
    }
    return refused;
  }
}
