import { LatticeError } from '../../../core/base/errors/index.ts';
import { expiringText } from '../../../core/operations/settings.text.ts';
import { SETTINGS } from '../../../core/operations/settings.ts';
import { section } from '../../collections/index.ts';

/** Pruning resets only these, since the others could delete readings, move schedules or cut off a login. */
const PRUNED = { units: null, notify: null, allowedOrigins: null };

export const settingsSection = section({
  key: 'settings',
  follows: ['contacts'],
  schema: SETTINGS.set.body.omit({ confirm: true }),
  async read(call) {
    const { saved, settings } = await call(SETTINGS.get);
    return [{ ...saved, timeZone: settings.timeZone }];
  },
  async check(given, plan, known) {
    const all = { ...known, ...(plan.isPruning && PRUNED), ...given, timeZone: given.timeZone ?? known?.timeZone };
    const retentionDays = all.retentionDays === known?.retentionDays ? undefined : all.retentionDays;
    const { expiring } = await plan.call(SETTINGS.preview, { body: { retentionDays } });
    if (expiring && !plan.isConfirmed)
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `${expiringText(expiring)} Confirm it with \`lattice apply --yes\`.`,
      );
    if (expiring) plan.warn(expiringText(expiring));
    return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== null));
  },
  refs: ({ notify }) => (notify ? [{ contact: notify }] : []),
  write(all, call, known) {
    const names = Object.keys({ ...known, ...all }) as (keyof typeof all)[];
    const changed = names.filter((name) => all[name] !== known?.[name]).map((name) => [name, all[name] ?? null]);
    return call(SETTINGS.set, { body: { ...Object.fromEntries(changed), confirm: true } });
  },
});
