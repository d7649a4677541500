import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import { matchesPattern } from '../../../core/history/index.ts';
import type { ROLLOUTS } from '../../../core/operations/updates.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { mayRunApps } from '../../devices/rollouts/index.ts';
import type { DeviceDirectory } from '../../wiring/directory.ts';

type Targets = typeof ROLLOUTS.programTargets;

/** The platforms that a program must be built for. Throws USAGE if a pattern, or the selector, finds no device that runs programs. */
export async function programTargets(
  directory: Pick<DeviceDirectory, 'roster' | 'entryIn' | 'matching' | 'hasLogin'>,
  { devices: patterns, where }: Output<Targets, 'body'>,
): Promise<Output<Targets, 'response'>> {
  const selected = where && new Set(await directory.matching(where));
  const [platforms, omitted] = [new Map<string, string>(), [] as string[]];
  let hasAny = false;
  for (const pattern of patterns) {
    const [site = '', device = ''] = pattern.split('/');
    const names = pattern.includes('*')
      ? [...directory.roster(site.includes('*') ? undefined : site)].filter(
          (one) => one && matchesPattern(pattern, `${one.site}/${one.device}`),
        )
      : [{ site, device }];
    const matching: DeviceEntry[] = names.flatMap((one) =>
      one && selected?.has(one.device) !== false ? (directory.entryIn(one.site, one.device) ?? []) : [],
    );
    const pis = matching.filter(({ meta }) => mayRunApps(meta));
    // A device that has never connected may turn out to be a Pi.
    const isAwaited = names.some((one) => {
      if (!one || selected?.has(one.device) === false) return false;
      const { meta, lastSeenMs } = directory.entryIn(one.site, one.device) ?? {};
      return !meta && lastSeenMs === undefined && directory.hasLogin(one.device);
    });
    hasAny ||= isAwaited;
    if (pis.length === 0 && !selected && !isAwaited) {
      const why = matching[0] ? 'no device with the shim, which runs programs' : 'no device that has connected';
      throw new LatticeError('USAGE', `${pattern} matches ${why}. See \`lattice device list\`.`);
    }
    for (const { device, meta } of pis) {
      // A whole site's rollout omits the Pis that would refuse.
      const isOmitted = pattern.endsWith('/*') && !meta?.runsApps;
      hasAny ||= !isOmitted;
      if (isOmitted) omitted.push(device);
      else if (meta?.model && /^\w+ \w+$/.test(meta.model)) platforms.set(meta.model, device);
    }
  }
  if (selected && !hasAny) throw new LatticeError('USAGE', 'None of these devices has a shim that runs programs.');
  return { platforms: Object.fromEntries(platforms), omitted };
}
