import { z } from 'zod';
import { errnoOf, messageOf } from '../../base/errors/index.ts';
import { readProtectedFile, writeProtectedFile } from '../../base/files/index.ts';
import { isSame, type Json, mergePatch, type ShadowState } from '../../protocol/index.ts';
import type { Refusal } from '../link/index.ts';

export interface SettingsFileOptions<Settings> {
  path: string;
  schemas: Readonly<Record<string, z.ZodType>>;
  /** The values of settings that the shadow has not set. They are not saved. */
  defaults?: Settings;
  /** Called for each changed setting, with the whole change applied but not yet saved. It refuses that setting by throwing. */
  accept?: ((settings: Settings, changed: string) => unknown) | undefined;
  onDamaged: (reason: string) => void;
}

type InMemory<Settings> = Omit<SettingsFileOptions<Settings>, 'path' | 'onDamaged'>;

/** Persists the shadow's settings, so that they apply from startup. */
export class SettingsFile<Settings extends object> {
  readonly #options: InMemory<Settings> & { path?: string };
  /** The desired values that the last change refused; undefined for a deletion. */
  #refused = new Map<string, Json | undefined>();
  saved: ShadowState;
  current: Settings;

  private constructor(options: InMemory<Settings>, saved: ShadowState) {
    this.#options = options;
    this.saved = saved;
    this.current = this.#withDefaults(saved);
  }

  /** Saves nothing, for a simulated device. */
  static inMemory<Settings extends object>(options: InMemory<Settings>): SettingsFile<Settings> {
    return new SettingsFile(options, {});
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

  /**
   * Applies the whole desired state: a setting that it lacks returns to its default, and a refused one keeps its value. On a disk
   * error it rejects and changes nothing.
   */
  async apply(desired: ShadowState): Promise<Refusal[]> {
    const refused = new Map<string, string>();
    const wanted = new Map<string, Json>();
    const refuse = (setting: string, error: unknown): void => {
      refused.set(setting, error instanceof z.ZodError ? reasonOf(error) : messageOf(error));
      if (Object.hasOwn(this.saved, setting)) wanted.set(setting, this.saved[setting] as Json);
      else wanted.delete(setting);
    };
    const { schemas, defaults = {}, path } = this.#options;
    const merged = mergePatch(defaults, desired);
    for (const setting of Object.keys(desired)) {
      try {
        if (!Object.hasOwn(schemas, setting)) throw new Error('Unknown setting.');
        wanted.set(setting, schemas[setting]?.parse(merged[setting]) as Json);
      } catch (error) {
        refuse(setting, error);
      }
    }
    for (;;) {
      const errors = await this.#offer(this.#withDefaults(Object.fromEntries(wanted)));
      if (errors.length === 0) break;
      // Settings are validated together, so one bad value can make the others fail. If values that the previous call refused fail again,
      // revert only those, and validate the rest again in the next iteration.
      const old = errors.filter(([name]) => this.#refused.has(name) && isSame(this.#refused.get(name), desired[name]));
      for (const [setting, error] of old.length > 0 ? old : errors) refuse(setting, error);
    }
    this.#refused = new Map([...refused.keys()].map((name) => [name, desired[name]]));
    const next = Object.fromEntries(wanted);
    if (!isSame(next, this.saved)) {
      if (path !== undefined) await writeProtectedFile(path, `${JSON.stringify(next)}\n`);
      this.saved = next;
      this.current = this.#withDefaults(next);
    }
    return [...refused].map(([setting, reason]) => ({ setting, reason }));
  }

  /** Calls `accept` for each changed setting, and returns what it threw. */
  async #offer(settings: Settings): Promise<[string, unknown][]> {
    const before = this.#withDefaults(this.saved) as ShadowState;
    const errors: [string, unknown][] = [];
    for (const [name, value] of Object.entries(settings)) {
      try {
        if (!Object.is(value, before[name]) && !isSame(value, before[name]))
          await this.#options.accept?.(settings, name);
      } catch (error) {
        errors.push([name, error]);
      }
    }
    return errors;
  }

  #withDefaults(saved: ShadowState): Settings {
    return { ...this.#options.defaults, ...saved } as Settings;
  }
}

function reasonOf({ issues }: z.ZodError): string {
  const reasons = issues.map(({ path, message }) =>
    [...path.map(String), message.replace(/^Invalid input: /, '')].join(': '),
  );
  return reasons.join('; ');
}
