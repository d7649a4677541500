import { z } from 'zod';
import { errnoOf, messageOf } from '../../errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../files/index.ts';
import { isObject, isSame, mergePatch, type ShadowState } from '../../protocol/index.ts';
import type { Refusal } from '../link/index.ts';

export interface SettingsFileOptions<Settings> {
  path: string;
  schemas: Readonly<Record<string, z.ZodType>>;
  /** The values of settings that the shadow has not set. They are not saved. */
  defaults?: Settings;
  /** Called with each changed setting applied, before it is saved. It refuses the change by throwing. */
  accept?: ((settings: Settings, changed: string) => unknown) | undefined;
  onDamaged: (reason: string) => void;
}

/** Persists the shadow's settings, so that they apply from startup. */
export class SettingsFile<Settings extends object> {
  readonly #options: SettingsFileOptions<Settings>;
  #saved: ShadowState = {};
  current: Settings;

  private constructor(options: SettingsFileOptions<Settings>, saved: ShadowState) {
    this.#options = options;
    this.#saved = saved;
    this.current = this.#withDefaults(saved);
  }

  /** An unreadable file is treated as empty, since the shadow resends everything. */
  static async open<Settings extends object>(options: SettingsFileOptions<Settings>): Promise<SettingsFile<Settings>> {
    const schema = z.object(options.schemas).partial();
    let saved = {};
    try {
      saved = schema.parse(JSON.parse(String(await readProtectedFile(options.path))));
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') options.onDamaged(messageOf(error));
    }
    return new SettingsFile(options, saved);
  }

  /** Applies the valid settings and returns the refused ones. On a disk error it rejects and changes nothing. */
  async apply(desired: ShadowState): Promise<Refusal[]> {
    const refused: Refusal[] = [];
    let next = this.#saved;
    for (const [setting, value] of Object.entries(desired)) {
      try {
        next = await this.#changed(next, setting, value);
      } catch (error) {
        refused.push({ setting, reason: error instanceof z.ZodError ? z.prettifyError(error) : messageOf(error) });
      }
    }
    if (!isSame(next, this.#saved)) {
      await writeProtectedFile(this.#options.path, `${JSON.stringify(next)}\n`);
      this.#saved = next;
      this.current = this.#withDefaults(next);
    }
    return refused;
  }

  async #changed(saved: ShadowState, setting: string, value: ShadowState[string]): Promise<ShadowState> {
    const { schemas, accept } = this.#options;
    const schema = Object.hasOwn(schemas, setting) ? schemas[setting] : undefined;
    if (schema === undefined) throw new Error('Unknown setting.');
    const before = (this.#withDefaults(saved) as ShadowState)[setting];
    const wanted = isObject(value) ? mergePatch((before ?? {}) as ShadowState, value) : value;
    const next = { ...saved, [setting]: schema.parse(wanted) } as ShadowState;
    if (!isSame(next, saved)) await accept?.(this.#withDefaults(next), setting);
    return next;
  }

  #withDefaults(saved: ShadowState): Settings {
    return { ...this.#options.defaults, ...saved } as Settings;
  }
}
