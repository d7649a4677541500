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

/** What a shim can be told by its shadow. */
const settingSchemas = {
  /** Between two looks at the sensors. */
  intervalMs,
  /** How often each value is published, if not at each look; see reporting.ts. */
  publishIntervalMs: intervalMs,
  /** By metric: how far a value may be from what was published last before it is published at once. */
  deadBand: z.record(z.string(), z.number().min(0)),
  /** Which of the readings that waited go first; see publisher.ts. */
  backfill: z.enum(BACKFILL_ORDERS),
  /** By metric: the value is multiplied by `scale`, and then `offset` is added. */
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

/** The settings with what is desired of them, and what of it cannot be. */
export function applied(settings: Settings, desired: ShadowState): { settings: Settings; refused: Refusal[] } {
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

/** Readings as they are to be published. */
export function calibrated(values: Values, { calibration = {} }: Settings): Record<string, MetricValue | null> {
  const entries = Object.entries(values).map(([metric, value]): [string, MetricValue | null] => {
    const by = Object.hasOwn(calibration, metric) ? calibration[metric] : undefined;
    if (by === undefined || typeof value !== 'number') return [metric, value];
    return [metric, Number((value * (by.scale ?? 1) + (by.offset ?? 0)).toPrecision(12))];
  });
  return Object.fromEntries(entries);
}

/** What the shim was told by its shadow, in a file, so that it holds from the start. */
export class SettingsFile {
  readonly #path: string;
  #current: Settings;

  private constructor(path: string, current: Settings) {
    this.#path = path;
    this.#current = current;
  }

  /** A file that cannot be read counts as none: the shadow says all of it again. */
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

  /** Takes over what it can of what is desired, and gives the rest. Rejects when the disk refuses; then nothing has changed. */
  async apply(desired: ShadowState): Promise<Refusal[]> {
    const { settings, refused } = applied(this.#current, desired);
    if (!isSame(settings as ShadowState, this.#current as ShadowState)) {
      await writeProtectedFile(this.#path, `${JSON.stringify(settings)}\n`);
      this.#current = settings;
    }
    return refused;
  }
}
