import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/index.ts';
import { deviceMetaSchema } from '../../core/protocol/index.ts';

const names = z.array(z.string());
const settings = z.record(z.string(), z.json());
const schema = z.object({
  /** The artifact name of each version that the device has or wants. */
  artifacts: z.record(z.string(), z.string()).default({}),
  /** The last version that has run for ten minutes. */
  stableVersion: z.int().optional(),
  /** The switches that a program could not turn off. */
  stuck: names.default([]),
  /** The switches of the running program. If any are listed at startup, the shim was killed before it could turn them off. */
  inUse: names.default([]),
  /** The settings that the shadow has set. */
  saved: settings.default({}),
  /** That of the last program that started, so that the site keeps its switches and units during a restart. */
  description: z
    .object({
      fields: names,
      metrics: deviceMetaSchema.shape.metrics.transform((all) => all ?? {}),
      switches: names,
      methods: names,
      settings,
    })
    .optional(),
});
type Saved = z.infer<typeof schema>;

export type AppState = Readonly<Saved> & {
  /** Takes effect at once. Never rejects. */
  change(change: Partial<Saved>): Promise<void>;
};

/** What the shim keeps about its program across restarts. An unreadable file is treated as empty. */
export async function openAppState(path: string, onFault: (error: unknown) => void): Promise<AppState> {
  const bytes = await readProtectedFile(path).catch(() => undefined);
  const saving = serial();
  const save = async (): Promise<void> => {
    const text = JSON.stringify(state);
    if (text !== written) await writeProtectedFile(path, `${text}\n`);
    written = text;
  };
  const state: AppState = {
    ...((bytes && tryParseJson(bytes, schema)) ?? schema.parse({})),
    change(change) {
      Object.assign(state, change);
      return saving(save).catch(onFault);
    },
  };
  let written = JSON.stringify(state);
  return state;
}
