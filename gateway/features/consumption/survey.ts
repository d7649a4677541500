import { codeOf } from '../../../core/base/errors/index.ts';
import { union } from '../../../core/base/time/index.ts';
import { ALL_TIME, clipped } from '../../../core/history/index.ts';
import { INPUTS, type Tags, type Target } from './targets.ts';

/** Which devices have the fields that may be counters. It is saved in the store, so that only new readings are searched. */
export interface Survey {
  devices: Map<string, string[]>;
  /** The meters for which the store records changes to the readings. */
  watched: Tags[];
  /** Call for a meter that has no readings any more. */
  forget(tags: Tags): void;
  save(): Promise<void>;
}

/**
 * Finds the devices that have `fields`. Undefined if the store does not record changes. If `fields` is empty, it deletes the saved survey,
 * so that the store stops recording changes for it.
 */
export async function surveyOf(
  { source, watcher }: Target,
  site: string,
  fields: string[],
): Promise<Survey | undefined> {
  const watch = await watcher
    ?.ask({ tags: { site }, action: 'take' })
    .catch((error) => (codeOf(error) === 'STORE_NOT_FOUND' ? undefined : Promise.reject(error)));
  if (watcher === undefined || watch === undefined) return undefined;
  let { state: saved, changed } = watch;
  const [known, devices] = [new Map<string, string[]>(JSON.parse(saved ?? '[]')), new Map<string, string[]>()];
  const ranges = union(changed, [], 4).map(([fromMs, toMs]) => clipped({ fromMs, toMs }, ALL_TIME));
  for (const field of fields) {
    let found = known.get(field) ?? [];
    for (const range of known.has(field) ? ranges : [undefined])
      found = found.concat(await source.devicesWith(field, range));
    devices.set(field, [...new Set(found)]);
  }
  const save = async (): Promise<void> => {
    const state = JSON.stringify([...devices]);
    if (state === saved && changed.length === 0) return;
    const action = fields.length > 0 ? 'save' : 'forget';
    await watcher.ask({ tags: { site }, action, token: watch.token, state: state === saved ? undefined : state });
    [saved, changed] = [state, []];
  };
  await save();
  const forget = ({ device, metric }: Tags) =>
    devices.set(metric, devices.get(metric)?.filter((one) => one !== device) ?? []);
  return { devices, watched: watch.meters ?? [], forget, save };
}

/**
 * Deletes the intermediate results and progress that `followMeter` has saved for a site's meters. `updateMeter` does not maintain them, so
 * they would go stale.
 */
export async function stopWatching(target: Target, site: string): Promise<void> {
  for (const tags of (await surveyOf(target, site, []))?.watched ?? []) {
    await target.drop?.(INPUTS, tags);
    await target.watcher?.ask({ tags, action: 'forget' });
  }
}
