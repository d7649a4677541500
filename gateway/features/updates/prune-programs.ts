import { APP_TRACK, parseWanted } from '../../../core/device/updates/index.ts';
import { isApp } from '../../../core/operations/updates.ts';
import type { ShadowState } from '../../../core/protocol/index.ts';
import type { Artifacts } from '../../devices/artifacts/index.ts';
import type { Rollouts } from '../../devices/rollouts/index.ts';

const KEPT_MAX = 10;

/** Removes all but the newest releases of programs, except those that a device's desired state or a rollout in progress names. */
export async function prunePrograms(
  artifacts: Pick<Artifacts, 'list' | 'remove'>,
  rollouts: Pick<Rollouts, 'isNeeded'>,
  desired: () => ShadowState[],
): Promise<void> {
  const programs = (await artifacts.list()).map(({ manifest }) => manifest).filter(({ name }) => isApp(name));
  const old = programs.sort((one, other) => other.version - one.version).slice(KEPT_MAX);
  if (old.length === 0) return;
  const wanted = desired().map((settings) => parseWanted(settings[APP_TRACK.wanted] ?? null));
  for (const { name, version } of old) {
    const isWanted = wanted.some((one) => typeof one === 'object' && one.version === version);
    if (!isWanted && !(await rollouts.isNeeded(name, version))) await artifacts.remove({ name, version });
  }
}
