import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../../core/errors/index.ts';
import { overrideText } from '../../core/operations/settings.text.ts';
import { SETTINGS, type SettingName, type SettingsChange, type SettingsView } from '../../core/operations/settings.ts';
import { type Act, type AuditLogOptions, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Coordinator, Operation } from '../cluster/coordination/index.ts';
import type { LiveSettings } from './live-settings.ts';
import { KEYS, type SettingsRecord } from './record.ts';

const FORMER_ZONES_MAX = 8;

export type ChangeOptions = AuditLogOptions & { group: Coordinator; settings: LiveSettings };
export const put = (key: string, value: unknown) => ({ op: 'put', key, value: JSON.stringify(value) }) as const;

/**
 * Returns the new retention if it is shorter than the present one. Throws USAGE if settings.yaml names another value. The same value
 * is accepted, so that it can move out of the file without a gap.
 */
export function checkChange({ settings, saved, overrides }: SettingsView, change: SettingsChange): number | undefined {
  const override = overrides.find(({ name, value }) => (change[name] ?? value) !== value);
  if (override !== undefined) throw new LatticeError('USAGE', overrideText(override, saved));
  const [before, after] = [settings.retentionDays, change.retentionDays];
  return typeof after === 'number' && (typeof before !== 'number' || after < before) ? after : undefined;
}

/** Commits a change together with its audit entry. Throws as `checkChange` does, or REFUSED_FOR_SAFETY. */
export async function changeSettings(
  options: ChangeOptions,
  { confirm, ...change }: SettingsChange,
  actor: Record<string, string>,
): Promise<SettingsView> {
  const { settings, clock } = options;
  for (;;) {
    const record = await settings.read();
    if (checkChange(settings.view(record), change) !== undefined && !confirm)
      throw new LatticeError('REFUSED_FOR_SAFETY', 'A shorter retention deletes readings, and must be confirmed.');
    const old = (name: string) => record.saved[name as SettingName] ?? null;
    const changed = Object.entries(change).flatMap(([name, value]) =>
      value === undefined || (isDeepStrictEqual(value, old(name)) && !record.unreadable.includes(name))
        ? []
        : [[name, value] as const],
    );
    if (changed.length === 0) return settings.view(record);
    const operations = changed.map(([name, value]) =>
      value === null ? ({ op: 'delete', range: { key: KEYS.value(name) } } as const) : put(KEYS.value(name), value),
    );
    const after = Object.fromEntries(changed);
    if ('timeZone' in after) {
      const former = { timeZone: record.saved.timeZone, untilMs: Math.floor(clock.wallMs()) };
      operations.push(put(KEYS.formerZones, [...record.formerZones, former].slice(-FORMER_ZONES_MAX)));
    }
    const before = Object.fromEntries(changed.map(([name]) => [name, old(name)]));
    const act = { act: SETTINGS.set.audit, details: { ...after, before, ...actor } };
    if (await commit(options, record, act, operations)) return settings.view(await settings.read());
  }
}

/** Returns false if the settings have changed since `record` was read. */
export async function commit(options: ChangeOptions, record: SettingsRecord, act: Act, operations: Operation[]) {
  const { succeeded } = await auditedTransaction(options, act, {
    compare: [{ key: KEYS.head, target: 'modRevision', op: '=', value: record.headRevision }],
    operations: [...operations, put(KEYS.head, '')],
  });
  // Raft saves its commit index only with the next entry. Without one, a node that restarts alone would forget the change.
  if (succeeded) await options.group.put(KEYS.head, '').catch(() => {});
  return succeeded;
}
